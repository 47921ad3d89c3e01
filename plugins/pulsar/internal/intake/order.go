// SPDX-License-Identifier: Apache-2.0

package intake

import "slices"

// A key ends on its newest message only if the broker never redelivers one of its messages without
// the later ones. Under KeepOrder, a lane therefore sends no ack that could take effect while an
// earlier one does not:
//
//   - It drops its acks when it may have lost the partition. A broker that crashes forgets the
//     latest acks, and a new owner may already have read some of the messages.
//   - It acks nothing behind an unfinished batch. By default, a broker forgets acks for a part of
//     a batch.

// maxBehind is how many messages can wait behind an unfinished batch. It exceeds the host's largest
// window. It keeps one hung handler from filling the broker's default limit of 50,000 unacked messages.
const maxBehind = 20_000

// Reassign voids all deliveries, because the broker starts over at the first unacked message,
// possibly with another consumer.
func (l *Lane) Reassign() {
	l.in.mu.Lock()
	defer l.in.unlock()
	l.reassign()
}

func (l *Lane) reassign() {
	l.markReassigned()
	if l.in.config.KeepOrder {
		l.dropAcks()
	} else {
		l.voidAll()
	}
}

// markReassigned has the host cancel the handlers of the deliveries that are about to be void, if
// they must not run beside those of another consumer.
func (l *Lane) markReassigned() {
	if l.in.config.Failover || l.in.config.KeepOrder {
		l.each(func(d *delivery) { d.reassigned = true })
	}
}

// HasVoids reports whether some deliveries are void, and Receive has yet to return that.
func (in *Intake) HasVoids() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.voids) > 0
}

// ackOrder holds back the acks of entries that follow an unfinished batch.
type ackOrder struct {
	entries []*entry // that batch, and those behind it
	behind  int      // messages behind it
}

func (o *ackOrder) add(e *entry) {
	if len(o.entries) > 0 {
		e.behind = true
		o.behind += len(e.slots)
	}
	if e.behind || len(e.slots) > 1 {
		o.entries = append(o.entries, e)
	}
}

// advance sends the acks that no longer have to wait.
func (o *ackOrder) advance() {
	for len(o.entries) > 0 {
		e := o.entries[0]
		if e.behind {
			o.release(e)
		}
		// A nacked batch may be finished by another consumer.
		if len(e.slots) > 1 && !e.complete() && !e.nacked && o.behind <= maxBehind {
			return
		}
		o.entries[0] = nil
		o.entries = o.entries[1:]
	}
}

func (o *ackOrder) release(e *entry) {
	e.behind = false
	o.behind -= len(e.slots)
	if slices.ContainsFunc(e.slots, func(s slot) bool { return s.acked }) {
		e.lane.scheduleAck(e)
	}
	e.lane.retire(e)
}
