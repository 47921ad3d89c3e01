// SPDX-License-Identifier: Apache-2.0

package transport_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/settings"
	"github.com/longshore-go/longshore/pluginapi"
)

func TestDeliveryThatWaitsForRoomKeepsItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease = time.Second
		profile := settings.ProfileOf(core.Capabilities{Ack: core.AckSingle, Unsettled: core.UnsettledOnTimeout, MaxHold: lease, Extend: true})
		b := broker(t)
		c := connect(t, b, settings.Settings{}.WithSource("q", settings.Source{Profiles: []settings.Profile{profile}}))
		s := c.subscribe("q")
		b.Publish("q", memory.Text("first"))
		batch, err := s.Receive(c.ctx, plenty) // the broker keeps the unused credit, and so sends the next message early
		if err != nil || len(batch.Deliveries) != 1 {
			t.Fatalf("got %d deliveries, %v; want one", len(batch.Deliveries), err)
		}
		c.ack(s, batch.Deliveries[0])

		b.Publish("q", memory.Text("late"))
		time.Sleep(3*lease - lease/10)
		d := c.receive(s, 1)[0]
		time.Sleep(lease / 2) // a real host would have extended the lease by now
		if got := c.ack(s, d); got != pluginapi.ResultDone {
			t.Errorf("ack: got %v, want done", got)
		}
		if got := b.All("q")[1].Deliveries; got != 1 {
			t.Errorf("delivered %d times, want once", got)
		}
	})
}
