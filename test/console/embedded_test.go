// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package console

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// TestEmbeddedConsoleAfterARestart runs embedded.mjs against a console under a path prefix. The service
// has just restarted, and 47 failed messages wait in its journal.
func TestEmbeddedConsoleAfterARestart(t *testing.T) {
	t.Setenv("LONGSHORE_ADMIN_TOKEN", fullToken)
	path := filepath.Join(t.TempDir(), "shop.db")

	const failed = 47
	broker := hosttest.NewBroker()
	_, stop := embed(t, path, broker)
	for i := range failed {
		broker.Deliver("orders", hosttest.Text(`{"id":`+strconv.Itoa(101+i)+`,"message_id":"m-`+strconv.Itoa(i)+`","busy":true}`))
	}
	broker.WaitVerdicts(t, "orders", failed)
	stop()

	broker = hosttest.NewBroker()
	admin, _ := embed(t, path, broker)
	mux := http.NewServeMux()
	mux.Handle("/longshore/", http.StripPrefix("/longshore", admin))
	mux.HandleFunc("POST /deliver/{subscription}", func(_ http.ResponseWriter, r *http.Request) {
		payload, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		broker.Deliver(r.PathValue("subscription"), hosttest.Text(string(payload)))
	})
	server := httptest.NewServer(mux)
	defer server.Close()

	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	runBrowser(ctx, t, "embedded.mjs", server.URL+"/longshore/#token="+fullToken)
}

// embed runs a service whose handlers always fail. Only the subscription mail leaves its retries to the broker.
func embed(t *testing.T, journal string, broker *hosttest.Broker) (admin http.Handler, stop func()) {
	fail := func(_ context.Context, m *host.Message[[]byte]) error {
		if strings.Contains(string(m.Value), "busy") {
			return host.RetryAfter(time.Hour, errors.New("bank is busy"))
		}
		return host.DeadLetter(errors.New("card declined"))
	}
	started := make(chan struct{})
	s, admin := service.Service{
		Name: "shop", Journal: journal, Logger: slog.New(slog.DiscardHandler),
		Started: func() { close(started) },
		Register: func(h *host.Host) {
			in := h.Endpoint("in", broker.Plugin(hosttest.NATS()), nil)
			host.Handle(in.Subscription("orders"), fail, host.LocalRetries())
			host.Handle(in.Subscription("refunds"), fail, host.LocalRetries())
			host.Handle(in.Subscription("mail"), fail)
		},
	}.WithAdminHandler()

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	waittest.Receive(t, started)
	return admin, stop
}
