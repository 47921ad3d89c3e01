// SPDX-License-Identifier: Apache-2.0

package prom_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/internal/journal/sources"
)

func TestMessagesThatAMoveStoresAreNotRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, db, metrics := hosttest.NewBroker(), memjournal.New(), telemetry.NewMetrics()
		h := host.New(hosttest.Logger(t), host.WithJournal(db.Open("replica", nil)), host.WithMeter(metrics))
		orders := h.Endpoint("shop", b.Plugin(hosttest.Kafka()), nil).Subscription("orders")
		host.Handle(orders, func(context.Context, *host.Message[[]byte]) error { return nil }, host.ByKey(), host.KeepOrder())
		hosttest.Start(t, h, b)
		update := func(change func(*sources.State) error) {
			if _, err := sources.Update(t.Context(), db, change); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
		}

		update(func(s *sources.State) error { return s.Begin("shop", 0) })
		for range 3 {
			b.Deliver("orders", hosttest.Text("bread").With("partition-key", "ann"))
		}
		time.Sleep(time.Minute)
		expect(t, scrape(t, metrics), map[string]float64{
			`longshore_settlements_total{.*"moved"`:   3,
			`longshore_settlements_total{.*"retried"`: 0,
			`longshore_waited_messages_total`:         0,
			`longshore_move_pending`:                  3,
			`longshore_local_retries_pending`:         0,
			`longshore_delayed_pending`:               0,
			`longshore_held_`:                         0,
			`longshore_retry_overdue_seconds`:         0,
		})

		orders.Pause()
		ended := time.Now()
		update(func(s *sources.State) error { return s.Abort("shop", false) })
		if since := h.Health().OverdueSince; since.Before(ended) {
			t.Errorf("the messages are overdue since %v, want the end of the move at %v", since, ended)
		}
		expect(t, scrape(t, metrics), map[string]float64{`longshore_move_pending`: 0})
	})
}
