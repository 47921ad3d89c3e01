// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"maps"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
)

// Session describes the broker's session at the start of a link.
type Session struct {
	Present    bool // the session was resumed, so unacked messages will be redelivered
	Persistent bool // the session outlives this process
}

// Up starts a link. In a resumed session, unacked QoS 1 deliveries become void and
// arrive again, while QoS 2 deliveries continue. In a new session both are void.
func (in *Intake) Up(l Link, s Session) {
	unread := in.dropBacklog()
	in.mu.Lock()
	defer in.unlock()
	in.live, in.number, in.persistent = l, l.Number(), s.Persistent
	in.flight, in.overrun, in.order = 0, false, nil
	in.returns = map[uint64]struct{}{}
	if !s.Present {
		in.warnings.unread += unread
		// Voids that the host has not seen yet must no longer promise a redelivery.
		for rc := range in.receivers {
			for _, h := range rc.voids {
				h.fate = fateGone
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(in.ids)) {
		switch e := in.ids[id]; {
		case !s.Present:
			in.void(e, fateGone)
		case e.state == stateUnsettled && (e.qos == 1 || e.released):
			in.void(e, fateReturns)
		default:
			in.voidFollowers(e, fateReturns)
		}
	}
	in.prune()
}

// Down ends a link. Deliveries stay valid until the next Up.
func (in *Intake) Down(l Link) {
	in.mu.Lock()
	defer in.unlock()
	if in.live == l {
		in.live = nil
	}
}

// Fail ends the session permanently and voids the deliveries in flight. Receivers
// deliver the messages that the broker will not send again, and then return f.
func (in *Intake) Fail(f *core.Fault) {
	in.mu.Lock()
	defer in.unlock()
	if in.fault != nil {
		return
	}
	in.fault, in.live = f, nil
	in.returns = map[uint64]struct{}{}
	outcome := fateGone
	if in.persistent {
		outcome = fateReturns
	}
	for _, id := range slices.Sorted(maps.Keys(in.ids)) {
		in.void(in.ids[id], outcome)
	}
	for rc := range in.receivers {
		rc.fault = f
	}
	in.prune()
}

// Returns reports whether the broker will redeliver the message that c describes on the current link.
// If so, a retry copy of that message would be a duplicate.
func (in *Intake) Returns(c *carry.Carry) bool {
	in.mu.Lock()
	defer in.unlock()
	_, ok := in.returns[c.Serial]
	return ok && c.Instance == in.c.Instance
}

// prune removes the queued messages that will be redelivered. Messages of a lost session stay, but count
// against the QoS 0 limits, so that repeated session losses cannot fill memory.
func (in *Intake) prune() {
	for b := range in.inboxes {
		for _, it := range b.drain() {
			if h := it.handle; h != nil && !h.queued() {
				in.unreserve(&it)
				it.handle = nil
				if h.fate != fateOrphan || !in.reserve(&it) {
					in.discard(&it)
					continue
				}
			}
			b.push(it)
		}
	}
	for rc := range in.receivers {
		monitor.Signal(rc.wake)
	}
}
