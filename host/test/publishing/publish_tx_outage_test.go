// SPDX-License-Identifier: Apache-2.0

package publishing_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
)

// newRelayRig runs a host that relays the outbox of a shared journal.
func newRelayRig(t *testing.T, publishTimeout time.Duration) (*rig.Local, rig.Outbox) {
	r, db := rig.NewLocal(t, rig.AcksOnly(), false), memjournal.New()
	r.Wrap = db.Open("a", nil)
	r.Opts = []host.Option{host.WithPublishLimit(publishTimeout), host.WithConnectLimit(time.Hour)}
	r.Start(rig.Acks)
	o := rig.Outbox{T: t, DB: db}
	o.Commit(rig.Dest("in", "first"), "makes the host the relay at its next heartbeat")
	r.After(2 * time.Second)
	return r, o
}

func TestOutboxMessagesWaitInOrderThroughAnOutage(t *testing.T) {
	// The outage must end between two heartbeats, or the host would give up publishing the outbox.
	const publishTimeout = 400 * time.Millisecond
	for name, c := range map[string]struct {
		down     time.Duration // how long the broker accepts no connections
		starting time.Duration // how long the broker refuses publishes after it is back
	}{
		"outage outlasts the publish timeout":          {down: publishTimeout * 3 / 2},
		"outage uses up a part of the publish timeout": {down: publishTimeout / 2, starting: publishTimeout * 3 / 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, o := newRelayRig(t, publishTimeout)
				// This keeps the first message in flight until the outage begins.
				r.Broker.FailPublishes("events", hosttest.Unavailable, hosttest.Always)
				o.Commit(rig.Dest("in", "events"), "1", "2", "3")
				r.After(publishTimeout / 8)

				r.Broker.Down()
				r.After(c.down)
				r.Broker.Up()
				r.After(c.starting)
				_, parked := o.State() // a parked message is published a few seconds later
				r.Broker.Heal("events")
				r.After(time.Minute)
				waiting, _ := o.State()
				r.Expect(`["1" "2" "3"] 0 []`, r.Broker.Published("events"), waiting, parked)
			})
		})
	}
}

func TestRefusedOutboxMessageIsParkedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, o := newRelayRig(t, time.Minute)
		r.Broker.FailPublishes("events", hosttest.Refused, 1)
		o.Commit(rig.Dest("in", "events"), "1", "2", "3")
		r.After(time.Second)
		waiting, parked := o.State()
		r.Expect(`["2" "3"] 0 [1]`, r.Broker.Published("events"), waiting, parked)
	})
}

func TestOutboxMessagesWaitInOrderForTheirDestinationWhileOthersContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, o := newRelayRig(t, time.Second)
		const failing = 70 // more messages than the outbox relay publishes concurrently
		for _, name := range numerals(0, failing) {
			r.Broker.FailPublishes(name, hosttest.Unavailable, hosttest.Always)
			o.Commit(rig.Dest("in", name), "1", "2")
		}
		r.After(10 * time.Second)
		o.Commit(rig.Dest("in", "0"), "3")
		o.Commit(rig.Dest("in", "healthy"), "x")
		r.After(100 * time.Millisecond)
		waiting, parked := o.State()
		r.Expect(`["x"] 141 []`, r.Broker.Published("healthy"), waiting, parked)

		r.Broker.Heal("0")
		r.After(6 * time.Second)
		r.Expect(`["1" "2" "3"]`, r.Broker.Published("0"))
	})
}
