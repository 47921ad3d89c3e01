// SPDX-License-Identifier: Apache-2.0

package driver_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// distantQueue simulates a remote queue with an endless backlog. Each fetch takes 30 ms and returns up to ten messages.
type distantQueue struct {
	session
	limit int // the argument to OverlapFetches
}

func (q *distantQueue) Read(_ context.Context, sub *driver.Subscription) error {
	sub.OverlapFetches(q.limit)
	return sub.Poll(func(_ context.Context, room pluginapi.Room) error {
		time.Sleep(30 * time.Millisecond)
		sub.Put(make([]pluginapi.Delivery, min(room.Messages, 10))...)
		return nil
	})
}

func TestFetchesOverlapUnlessThatCouldReorderMessages(t *testing.T) {
	const oneAtATime = 334 // messages per second without overlap
	sorted, fifo := leased, leased
	sorted.Order, fifo.OrdersKeys = core.OrderTotal, true
	keepOrder := []host.Rule{host.ByKey(), host.KeepOrder()}
	for name, tt := range map[string]struct {
		caps     core.Capabilities
		limit    int
		rules    []host.Rule
		overlaps bool
	}{
		"allowed":            {leased, 10, nil, true},
		"not allowed":        {leased, 0, nil, false},
		"ordered source":     {sorted, 10, nil, false},
		"KeepOrder":          {leased, 10, keepOrder, false},
		"broker orders keys": {fifo, 10, keepOrder, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := transport
				d.Capabilities = tt.caps
				d.Dial = func(context.Context, driver.Endpoint[struct{}]) (driver.Session, error) {
					return &distantQueue{limit: tt.limit}, nil
				}
				// A journal would add SQLite to the go.sum of every transport that uses this package.
				h := host.New(host.WithLogger(slog.New(slog.DiscardHandler)), host.WithDefaults(host.Lossy()))
				var handled atomic.Int64
				in := h.Endpoint("e", host.Plugin{InProcess: d.Transport()}, nil).Subscription("in")
				host.Handle(in, func(context.Context, *host.Message[[]byte]) error {
					handled.Add(1)
					return nil
				}, append(tt.rules, host.Workers(64))...)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if err := h.Run(ctx); err != nil {
					t.Fatal(err)
				}
				got := handled.Load()
				t.Logf("%d messages in a second", got)
				if tt.overlaps && got < 4*oneAtATime || !tt.overlaps && got > oneAtATime {
					t.Errorf("got %d messages, want overlapping fetches to be %v", got, tt.overlaps)
				}
			})
		})
	}
}

func TestErrorOfOneFetchEndsTheOverlappingOnes(t *testing.T) {
	setup := func(b *broker) { b.onRead = func(sub *driver.Subscription) { sub.OverlapFetches(1) } }
	runWith(t, leased, setup, func(t *testing.T, b *broker) {
		b.deliver("a1")
		b.fetches <- failWith(errWrongType)
		b.wantReceive(wide, "end: wrong type")
	})
}
