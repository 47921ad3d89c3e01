// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

// outbox is the outbox of a shared journal, as an application sees it.
type outbox struct {
	t  *testing.T
	db *memjournal.Database
}

func (o outbox) commit(to core.Destination, payloads ...string) {
	for _, p := range payloads {
		if err := host.PublishTx(o.t.Context(), o.db, to, []byte(p)); err != nil {
			o.t.Fatal(err)
		}
	}
}

func (o outbox) state() (waiting int, parked []string) {
	contents := o.db.Contents()
	for _, e := range contents.Copies {
		parked = append(parked, string(e.Copy.Message.Payload))
	}
	return len(contents.Outbox), parked
}

// newRelayRig runs a host that relays the outbox of a shared journal.
func newRelayRig(t *testing.T, publishTimeout time.Duration) (*localRig, outbox) {
	r, db := newLocalRig(t, acksOnly(), false), memjournal.New()
	r.wrap = db.Open("a", nil)
	r.opts = []host.Option{host.WithPublishLimit(publishTimeout), host.WithConnectLimit(time.Hour)}
	r.start(acks)
	o := outbox{t, db}
	o.commit(dest("in", "first"), "makes the host the relay at its next heartbeat")
	r.after(2 * time.Second)
	return r, o
}

func TestOutboxMessagesWaitInOrderThroughAnOutage(t *testing.T) {
	// The outage must end between two heartbeats, or the host would stop being the relay.
	const publishTimeout = 400 * time.Millisecond
	for name, c := range map[string]struct {
		down     time.Duration // the broker accepts no connections
		starting time.Duration // and then it refuses publishes
	}{
		"outage outlasts the publish timeout":          {down: publishTimeout * 3 / 2},
		"outage uses up a part of the publish timeout": {down: publishTimeout / 2, starting: publishTimeout * 3 / 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, o := newRelayRig(t, publishTimeout)
				// This keeps the first message in flight until the outage begins.
				r.broker.FailPublishes("events", hosttest.Unavailable, hosttest.Always)
				o.commit(dest("in", "events"), "1", "2", "3")
				r.after(publishTimeout / 8)

				r.broker.Down()
				r.after(c.down)
				r.broker.Up()
				r.after(c.starting)
				_, parked := o.state() // a parked message is published a few seconds later
				r.broker.Heal("events")
				r.after(time.Minute)
				waiting, _ := o.state()
				r.expect(`["1" "2" "3"] 0 []`, r.broker.Published("events"), waiting, parked)
			})
		})
	}
}

func TestRefusedOutboxMessageIsParkedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, o := newRelayRig(t, time.Minute)
		r.broker.FailPublishes("events", hosttest.Refused, 1)
		o.commit(dest("in", "events"), "1", "2", "3")
		r.after(time.Second)
		waiting, parked := o.state()
		r.expect(`["2" "3"] 0 [1]`, r.broker.Published("events"), waiting, parked)
	})
}

func TestOutboxMessagesWaitInOrderForTheirDestinationWhileOthersContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, o := newRelayRig(t, time.Second)
		const failing = 70 // more than the relay publishes side by side
		for _, name := range numerals(0, failing) {
			r.broker.FailPublishes(name, hosttest.Unavailable, hosttest.Always)
			o.commit(dest("in", name), "1", "2")
		}
		r.after(10 * time.Second)
		o.commit(dest("in", "0"), "3")
		o.commit(dest("in", "healthy"), "x")
		r.after(100 * time.Millisecond)
		waiting, parked := o.state()
		r.expect(`["x"] 141 []`, r.broker.Published("healthy"), waiting, parked)

		r.broker.Heal("0")
		r.after(6 * time.Second)
		r.expect(`["1" "2" "3"]`, r.broker.Published("0"))
	})
}
