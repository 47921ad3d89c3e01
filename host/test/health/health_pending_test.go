// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

func TestEveryReplicaCountsTheWaitingMessagesOfAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := memjournal.New()
		start := func(name string, subscriptions ...string) (*host.Host, *hosttest.Broker) {
			h, broker := host.New(host.WithJournal(db.Open(name, nil)), hosttest.Logger(t)), hosttest.NewBroker()
			in := h.Endpoint("in", broker.Plugin(hosttest.Kafka()), nil)
			for _, s := range subscriptions {
				host.Handle(in.Subscription(s), func(_ context.Context, m *rig.RawMessage) error {
					if string(m.Value) == "snoozes" {
						return host.Snooze(time.Minute, errProvider)
					}
					return host.RetryAfter(time.Hour, errProvider)
				})
			}
			hosttest.Start(t, h, broker)
			return h, broker
		}
		expect := func(h *host.Host, waiting int, want ...host.PendingCounts) {
			t.Helper()
			got := h.Health()
			if diff := cmp.Diff(want, got.Pending); diff != "" || got.Waiting != waiting {
				t.Errorf("got %d waiting, want %d; pending (-want +got):\n%s", got.Waiting, waiting, diff)
			}
		}
		a, broker := start("a", "orders", "mail", "idle")
		b, _ := start("b", "orders")
		expect(b, 0, host.PendingCounts{Endpoint: "in", Subscription: "mail", Unreported: true}, host.PendingCounts{Endpoint: "in", Subscription: "idle", Unreported: true})

		broker.Deliver("orders", hosttest.Text("fails"), hosttest.Text("snoozes"))
		broker.Deliver("mail", hosttest.Text("fails"), hosttest.Text("fails too"))
		time.Sleep(10 * time.Second)
		for _, h := range []*host.Host{a, b} {
			expect(h, 3,
				host.PendingCounts{Endpoint: "in", Subscription: "orders", LocalRetries: 1, Snoozed: 1},
				host.PendingCounts{Endpoint: "in", Subscription: "mail", LocalRetries: 2})
		}
	})
}
