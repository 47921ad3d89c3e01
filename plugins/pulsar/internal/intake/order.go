// SPDX-License-Identifier: Apache-2.0

package intake

import "slices"

// A key's newest message is handled last only if the broker never redelivers one of its messages without
// the later ones. Under KeepOrder, a [Lane] therefore sends no ack that could take effect while an
// earlier ack does not:
//
//   - It drops its acks when it may have lost the partition. A broker that crashes forgets the
//     latest acks, and a new owner may already have read some of the messages.
//   - It acks nothing that follows an unfinished batch. By default, a broker forgets acks for part of
//     a batch.

// maxBehind limits the messages whose acks wait for an unfinished batch. It exceeds the host's largest window,
// but keeps one hung handler from reaching the broker's default limit of 50,000 unacked messages.
const maxBehind = 20_000

// Reassign voids all deliveries, because the broker rewinds to the first unacked message,
// possibly for another consumer.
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

// markReassigned marks the deliveries so that voiding them also cancels their handlers. It does so only
// if those handlers must not run at the same time as another consumer's.
func (l *Lane) markReassigned() {
	if l.in.config.Failover || l.in.config.KeepOrder {
		l.each(func(d *delivery) { d.reassigned = true })
		l.interrupt()
	}
}

// HasVoids reports whether there are void deliveries that Receive has not reported yet.
func (in *Intake) HasVoids() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return len(in.voids) > 0
}

// ackOrder holds back the acks of entries that follow an unfinished batch.
type ackOrder struct {
	entries []*entry // the unfinished batch, and the entries after it
	behind  int      // the number of messages after the unfinished batch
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
		// Do not wait for a nacked batch, because another consumer may finish it.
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
