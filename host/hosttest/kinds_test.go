// SPDX-License-Identifier: Apache-2.0

package hosttest_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// On a log source, unacked messages are redelivered and acked after a disconnect, a crash or TakeBack.
func TestLogRedeliversUnackedMessages(t *testing.T) {
	for name, takes := range map[string]func(t *testing.T, b *hosttest.Broker){
		"disconnect": func(t *testing.T, b *hosttest.Broker) { t.Helper(); b.Disconnect(t, "in") },
		"crash":      func(t *testing.T, b *hosttest.Broker) { t.Helper(); b.Crash(t, "in") },
		"take back":  func(_ *testing.T, b *hosttest.Broker) { b.TakeBack("orders") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := hosttest.NewBroker()
				b.Source("orders", hosttest.Log())
				h := host.New(withJournal(), b.Replace(), hosttest.Logger(t))
				in := h.Endpoint("in", host.Plugin{Name: "x"}, nil)
				var calls atomic.Int32
				host.Handle(in.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
					calls.Add(1)
					time.Sleep(time.Second)
					return nil
				}, host.Workers(2))
				s := hosttest.Start(t, h, b)
				b.Deliver("orders", hosttest.Text("1"), hosttest.Text("2"), hosttest.Text("3"), hosttest.Text("4"))
				time.Sleep(1500 * time.Millisecond)
				takes(t, b)
				s.Ready()
				s.Wait()
				if got := calls.Load(); got != 6 {
					t.Errorf("the handler ran %d times, want 6: four messages and two redeliveries", got)
				}
			})
		})
	}
}

// A stream does not report "caught up" while handlers are running, because they may still produce retry
// copies. With a window of 1, those copies have to wait at the broker. A lossy subscription without a
// journal publishes them at once.
func TestStreamCatchesUpWithItsCopies(t *testing.T) {
	for range 50 {
		synctest.Test(t, func(t *testing.T) {
			b := hosttest.NewBroker()
			b.Source("orders", hosttest.Stream())
			h := host.New(host.WithDefaults(host.Lossy()), b.Replace(), host.WithLogger(slog.New(slog.DiscardHandler)))
			runs := 0
			orders := h.Endpoint("in", host.Plugin{Name: "x"}, nil).Subscription("orders", host.Window(1, 0))
			host.Handle(orders, func(context.Context, *host.Message[[]byte]) error {
				runs++
				return errors.New("no")
			}, host.MaxAttempts(5))
			b.Deliver("orders", hosttest.Text("1"), hosttest.Text("2"))
			b.CatchUp()
			if err := hosttest.Start(t, h, b).Ended(); err != nil {
				t.Fatal(err)
			}
			if runs != 10 {
				t.Fatalf("%d runs, want 10", runs)
			}
		})
	}
}
