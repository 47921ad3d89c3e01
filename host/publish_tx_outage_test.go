// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// newRelayRig runs a host that relays the outbox of a shared journal.
func newRelayRig(t *testing.T, publishTimeout time.Duration) (*localRig, *sharedJournal) {
	r := newLocalRig(t, acksOnly(), true)
	j := &sharedJournal{Journal: r.store.j}
	r.wrap = j
	r.opts = []host.Option{host.WithPublishLimit(publishTimeout), host.WithConnectLimit(time.Hour)}
	r.start(acks)
	return r, j
}

func TestOutboxMessagesWaitInOrderThroughAnOutage(t *testing.T) {
	const publishTimeout = time.Minute
	for name, c := range map[string]struct {
		down     time.Duration // the broker accepts no connections
		starting time.Duration // and then it refuses publishes
	}{
		"outage outlasts the publish timeout":          {down: 5 * publishTimeout},
		"outage uses up a part of the publish timeout": {down: publishTimeout / 2, starting: publishTimeout * 3 / 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, j := newRelayRig(t, publishTimeout)
				// This keeps the first message in flight until the outage begins.
				r.broker.FailPublishes("events", hosttest.Unavailable, hosttest.Always)
				j.commitToOutbox(dest("in", "events"), "1", "2", "3")
				r.after(time.Second)

				r.broker.Down()
				r.after(c.down)
				r.broker.Up()
				r.after(c.starting)
				r.broker.Heal("events")
				r.after(time.Minute)
				waiting, parked := j.outboxState()
				r.expect(`["1" "2" "3"] 0 []`, r.broker.Published("events"), waiting, parked)
			})
		})
	}
}

func TestRefusedOutboxMessageIsParkedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, j := newRelayRig(t, time.Minute)
		r.broker.FailPublishes("events", hosttest.Refused, 1)
		j.commitToOutbox(dest("in", "events"), "1", "2", "3")
		r.after(time.Second)
		waiting, parked := j.outboxState()
		r.expect(`["2" "3"] 0 [1]`, r.broker.Published("events"), waiting, parked)
	})
}
