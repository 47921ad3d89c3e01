// SPDX-License-Identifier: Apache-2.0

package prom_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/telemetry"
)

func TestMessagesThatOnlyWaitAreCountedApartFromFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, metrics := hosttest.NewBroker(), telemetry.NewMetrics()
		h := host.New(hosttest.Logger(t), host.WithJournal(memjournal.New().Open("replica", nil)), host.WithMeter(metrics))
		shop := h.Endpoint("shop", b.Plugin(hosttest.Kafka()), nil)
		host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
			if string(m.Value) == "bad" {
				return host.RetryAfter(time.Hour, errors.New("busy"))
			}
			return nil
		}, host.ByKey(), host.KeepOrder(), host.Forward(shop.To("shipped")))
		hosttest.Start(t, h, b)

		for _, text := range []string{"bad", "behind", "behind"} {
			b.Deliver("orders", hosttest.Text(text).With("partition-key", "ann"))
		}
		time.Sleep(time.Minute)
		expect(t, scrape(t, metrics), map[string]float64{`longshore_settlements_total{.*"retried"`: 3, `longshore_waited_messages_total`: 2})

		b.FailPublishes("shipped", hosttest.Unavailable, hosttest.Always)
		b.Deliver("orders", hosttest.Text("good").With("partition-key", "bob"))
		time.Sleep(10 * time.Minute)
		n := h.Health().Endpoints[0].Subscriptions[0].Counters
		if n.Waited <= 2 || n.Retried != n.Waited+1 {
			t.Errorf("got %+v during an outage, want more waits and still one failure", n)
		}
	})
}
