// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/app/serve"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const adminToken = "the-token-of-the-team"

// embed calls Run in the background, and waits for Started.
func embed(t *testing.T, s Service) (stop func()) {
	t.Helper()
	started, done := make(chan struct{}), make(chan error, 1)
	s.Started = func() { close(started) }
	ctx, cancel := context.WithCancel(t.Context())
	go func() { done <- s.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	waittest.Receive(t, started)
	return stop
}

func expectRoute(t *testing.T, handler http.Handler, path string, status int, want string) {
	t.Helper()
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+path, nil)
	request.Header.Set("Authorization", "Bearer "+adminToken)
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, request)
	if response.Code != status || !strings.Contains(response.Body.String(), want) {
		t.Errorf("%s: got %d and %s, want %d and %q", path, response.Code, response.Body, status, want)
	}
}

func TestAdminHandlerFollowsItsServiceUnderAPrefix(t *testing.T) {
	t.Setenv(serve.TokenVariable, adminToken)
	for name, prefix := range map[string]string{"without a final slash": "/ops", "with a final slash": "/ops/"} {
		t.Run(name, func(t *testing.T) {
			b := hosttest.NewBroker()
			s, _ := orders(t, b, giveUp)
			s, admin := s.WithAdminHandler()
			mux := http.NewServeMux()
			mux.Handle("/ops/", http.StripPrefix(prefix, admin))

			expectRoute(t, mux, "/ops/livez", http.StatusOK, "starting")
			expectRoute(t, mux, "/ops/readyz", http.StatusServiceUnavailable, "starting")

			stop := embed(t, s)
			b.Handled(t, "orders", hosttest.JSON(1))
			expectRoute(t, mux, "/ops/readyz", http.StatusOK, `"ready":true`)
			expectRoute(t, mux, "/ops/metrics", http.StatusOK, "messaging_process_duration_seconds_count")
			expectRoute(t, mux, "/ops/api/v1/dead-letters", http.StatusOK, "no stock")
			expectRoute(t, mux, "/ops/", http.StatusOK, `src="app.js"`)

			stop()
			expectRoute(t, mux, "/ops/livez", http.StatusServiceUnavailable, "stopped")
		})
	}
}

func TestAdminHandlerServesNoConsoleWithoutAToken(t *testing.T) {
	t.Setenv(serve.TokenVariable, "")
	t.Setenv(serve.ReadTokenVariable, "")
	s, _ := orders(t, hosttest.NewBroker(), giveUp)
	s, admin := s.WithAdminHandler()
	embed(t, s)
	expectRoute(t, admin, "/livez", http.StatusOK, "serving")
	expectRoute(t, admin, "/", http.StatusForbidden, serve.TokenVariable)
	expectRoute(t, admin, "/api/v1/status", http.StatusForbidden, serve.TokenVariable)
}
