// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
)

// One subscription's delayed copies may fill three quarters of the shared limit, or all of it if there is no
// other subscription.
func TestSubscriptionLeavesRoomForOthersDelayedCopies(t *testing.T) {
	for name, others := range map[string]int{"alone": 0, "two": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFixture(t, kindA, returning(later(time.Hour)), func(s *setup) { s.waiting.Messages = 40 })
				second := make([]*Consumer, others)
				for i := range second {
					o := b.consumer.o
					o.Subscription = "other"
					second[i] = NewConsumer(o)
				}
				synctest.Wait()
				for i := range 60 {
					b.p.deliver(message(fmt.Sprint(i)))
				}
				synctest.Wait()
				want := 40
				if others > 0 {
					want = 30
				}
				if got := b.waiting.Len(); got != want {
					t.Errorf("%d copies wait, want %d of 40", got, want)
				}
				for _, l := range second {
					if !b.waiting.Reserve(l.executor.Sender, 1) {
						t.Error("the second subscription has no room")
					}
					b.waiting.Unreserve(l.executor.Sender, 1)
					if err := l.Close(t.Context()); err != nil {
						t.Error(err)
					}
				}
				time.Sleep(3 * time.Hour)
				checkQuotaFree(t, b.waiting)
			})
		})
	}
}

// A flooded subscription does not delay another one, although both publish their retries to one endpoint.
func TestAFloodDoesNotStarveOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flood := newFixture(t, kindA, func(d *settlement.Delivery) settlement.HandlerResult {
			time.Sleep(10 * time.Millisecond)
			return settlement.HandlerResult{Outcome: retryNow()}
		}, func(s *setup) { s.o.Policy.MaxAttempts = 3; s.o.Workers = 16 }, fixedWindow)
		calm := newFixture(t, kindA, returning(retryNow()), func(s *setup) {
			s.o.PublishWindows = func(string) *publish.Window { return flood.box } // share the endpoint
			s.o.Policy.MaxAttempts = 3
		}, fixedWindow)
		for range 1000 {
			flood.p.deliver(message("x"))
		}
		calm.p.deliver(message("y"))
		time.Sleep(100 * time.Millisecond)
		if c := calm.consumer.Counters(); c.Retried != 1 {
			t.Errorf("the calm subscription has %+v after 100 ms", c)
		}
		if c := flood.consumer.Counters(); c.InWork < 500 {
			t.Errorf("the flood ended too early: %+v", c)
		}
		time.Sleep(time.Minute)
		if c := flood.consumer.Counters(); c.Retried != 1000 {
			t.Errorf("%+v", c)
		}
	})
}
