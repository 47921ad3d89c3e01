// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/bulk"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// hangingHandler is an HTTP handler whose calls hang until it is released. It records the numbers that it accepts.
type hangingHandler struct {
	released chan struct{}

	mu      sync.Mutex
	seen    map[int]bool
	numbers []int // in the order of their first arrival
}

func (h *hangingHandler) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	n, _ := strconv.Atoi(strings.TrimSpace(string(body)))
	select {
	case <-h.released:
	case <-r.Context().Done():
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.seen[n] {
		h.seen[n] = true
		h.numbers = append(h.numbers, n)
	}
}

func (h *hangingHandler) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.numbers)
}

func TestDefaultMosquittoDropsNothingWhileAHandlerHangs(t *testing.T) {
	t.Parallel()
	for name, journal := range map[string]func(*testing.T) string{
		"SQLite": func(*testing.T) string { return "{path: $JOURNAL}" },
		"PostgreSQL": func(t *testing.T) string {
			return fmt.Sprintf("{postgres: %q, service: burst}", postgres.New(t).Database(t))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The service keeps fewer than unacked messages out of the journal.
			const step, unacked = 1100, 300
			handler := &hangingHandler{released: make(chan struct{}), seen: make(map[int]bool)}
			server := httptest.NewServer(handler)
			t.Cleanup(server.Close)
			b := mosquitto.Start(t, mosquitto.Config{Quiet: true, DefaultLimits: true})
			link, devices, sent := proxy.Start(t, b.Address()), bulk.Connect(t, b.URL()), 0
			send := func() {
				for range step {
					devices.Publish("readings", fmt.Appendf(nil, "%-1000d", sent), false)
					sent++
				}
				devices.Flush()
				link.Await(proxy.ToServer, proxy.Puback, sent-unacked)
			}
			mqttPlugin(t)
			file := serviceFile(t, fmt.Sprintf(`
endpoints:
  broker: {transport: mqtt, settings: {url: %q, client_id: %s, session_expiry: 1h}}
journal: %s
subscriptions:
  - {from: broker, name: readings, http: {url: %q}}
`, link.URL(), mqttClient, journal(t), server.URL))

			p := startProgram(t, file, nil, nil)
			p.awaitReady()
			send()
			send()
			p.kill()
			p = startProgram(t, file, nil, nil)
			p.awaitReady()
			send()
			close(handler.released)
			p.terminate()
			p = startProgram(t, file, nil, nil)
			waittest.Count(t, "messages are handled", sent, handler.count)
			p.terminate()

			const heldAtKill = 2 // one message was in the handler, and the next was claimed
			newest := 0
			for _, n := range handler.numbers {
				if n < newest && n >= heldAtKill {
					t.Fatalf("message %d arrived after %d", n, newest)
				}
				newest = max(newest, n)
			}
		})
	}
}
