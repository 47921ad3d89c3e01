// SPDX-License-Identifier: Apache-2.0

package service

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// handlerService runs one subscription that forwards to "out" and dead-letters to "dead".
type handlerService struct {
	*hosttest.Service
	broker *hosttest.Broker
	host   *host.Host
}

func startHandler(t *testing.T, source core.Capabilities, fields string, payloads ...string) handlerService {
	t.Helper()
	s := startTracedHandler(t, nil, source, fields)
	for _, p := range payloads {
		s.broker.Deliver("in", hosttest.Text(p))
	}
	return s
}

func startTracedHandler(t *testing.T, tracer host.PropagatingTracer, source core.Capabilities, fields string) handlerService {
	t.Helper()
	path := filepath.Join(t.TempDir(), "service.yaml")
	text := "defaults: {lossy: true}\nendpoints: {e: {transport: file}}\nsubscriptions:\n" +
		"- {from: e, name: in, forward: {to: e, name: out}, dead_letter: {to: e, name: dead}, " + fields + "}"
	filetest.Write(t, path, text)
	f, err := config.Load(path, os.LookupEnv)
	if err != nil {
		t.Fatal(err)
	}
	b, resources := hosttest.NewBroker(hosttest.WaitLimit(time.Minute)), &Resources{}
	t.Cleanup(resources.Close)
	b.Source("in", source)
	h, found := Build(f, Options{
		Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), Host: []host.Option{b.Replace()},
		Environ: os.Environ(), Resources: resources, Tracer: tracer,
	})
	if len(found) > 0 {
		t.Fatal(found)
	}
	return handlerService{hosttest.Start(t, h, b), b, h}
}

func (s handlerService) wantPublished(t *testing.T, name string, want ...string) {
	t.Helper()
	if got := texts(s.broker.Published(name)); !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

// statusServer responds to a first attempt with the status code given in the request body, and to retries
// with 200.
func statusServer(t *testing.T, retryAfter string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		attempt := r.Header.Get("Longshore-Attempt")
		code, _ := strconv.Atoi(string(body))
		if attempt == "1" {
			w.Header().Set("Retry-After", retryAfter)
			w.WriteHeader(code)
		}
		fmt.Fprintf(w, "%s@%s", body, attempt)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestHTTPStatusOutcomes(t *testing.T) {
	for _, tt := range []struct{ onStatus, out, dead string }{
		{"", "200@1 202@1 302@2 401@2 403@2 404@2 407@2 408@2 429@2 500@2 503@2", "409"},
		{"202: retry, 3xx: drop, 409: ack, 4xx: retry, 5xx: dead_letter, 503: retry", "200@1 202@2 401@2 403@2 404@2 407@2 408@2 429@2 503@2", "500"},
		{"401: dead_letter, 403: dead_letter, 404: dead_letter, 407: dead_letter", "200@1 202@1 302@2 408@2 429@2 500@2 503@2", "401 403 404 407 409"},
	} {
		fields := fmt.Sprintf("max_attempts: 2, http: {url: %q, on_status: {%s}}", statusServer(t, ""), tt.onStatus)
		s := startHandler(t, hosttest.Group(), fields, strings.Fields("200 202 204 302 401 403 404 407 408 409 429 500 503")...)
		s.Wait()
		s.wantPublished(t, "out", strings.Fields(tt.out)...)
		s.wantPublished(t, "dead", strings.Fields(tt.dead)...)
	}
}

func TestExpiredTokenOpensTheBreakerAndLosesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	rotate := func(token string) {
		filetest.Write(t, "token", token)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer new" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		io.WriteString(w, "x")
	}))
	defer server.Close()
	rotate("expired")
	all := slices.Repeat([]string{"x"}, 50)
	s := startHandler(t, hosttest.Group(), fmt.Sprintf("max_elapsed: 1h, backoff: {delays: [10ms]}, circuit_breaker: {pause: 50ms, longest: 50ms}, "+
		"http: {url: %q, token_file: token}", server.URL), all...)
	waittest.Until(t, "the breaker opens", func() bool { return s.host.Health().Endpoints[0].Subscriptions[0].State == host.SubscriptionTripped })
	rotate("new")
	s.Wait()
	s.wantPublished(t, "out", all...)
	s.wantPublished(t, "dead")
}

func TestTemporaryStatusesDependOnTheLimitAndTheClass(t *testing.T) {
	for _, tt := range []struct{ defaults, onStatus, of401, of404 string }{
		{"", "", "retry", "dead_letter"},
		{"max_elapsed: 1h", "", "retry", "retry"},
		{"max_attempts: 3", "4xx: drop", "retry", "retry"},
		{"", "4xx: drop", "retry", "drop"},
		{"max_attempts: 3", "4xx: fail_fast", "fail_fast", "fail_fast"},
	} {
		f := load(t, fmt.Sprintf("defaults: {%s}\nendpoints: {e: {transport: file}}\n"+
			"subscriptions: [{from: e, name: in, http: {url: 'http://localhost', on_status: {%s}}}]", tt.defaults, tt.onStatus))
		if table := statusOutcomes(f, f.Subscriptions[0].Routes()[0]); table.outcome(401) != tt.of401 || table.outcome(404) != tt.of404 {
			t.Errorf("%+v: got %v", tt, table)
		}
	}
}

func TestUnusableHTTPCredentialsAreNamedAtStartup(t *testing.T) {
	t.Chdir(t.TempDir())
	filetest.Write(t, "token", "Bearer secret")
	for fields, want := range map[string]string{
		"token_file: missing": "http.token_file: " + syscall.ENOENT.Error(),
		"token_file: token":   "http.token_file: token does not hold one token",
		"tls_ca: token":       "http.tls_ca: token contains no certificate",
		"tls_cert: token":     "http.tls_key: is required with tls_cert",
	} {
		f := load(t, "endpoints: {e: {transport: file}}\nsubscriptions: [{from: e, name: in, http: {url: 'https://localhost', "+fields+"}}]")
		_, found := Build(f, Options{Logger: slog.New(slog.DiscardHandler)})
		if len(found) != 1 || !strings.Contains(found[0].String(), want) || strings.Contains(found[0].String(), "secret") {
			t.Errorf("%s: got %v, want %s", fields, found, want)
		}
	}
}

func texts(ms []hosttest.Message) []string {
	var ts []string
	for _, m := range ms {
		ts = append(ts, m.Text())
	}
	slices.Sort(ts)
	return ts
}
