// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"slices"

	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
)

// While an endpoint moves to another broker, no handler runs. A subscription on the old source diverts
// its messages to the journal, regardless of its pause, circuit breaker and rate limit. Any other
// subscription waits as in a pause.

// Quota limits how many messages a move stores in the journal. Call UpdateCredit when it has changed.
type Quota interface {
	// Take uses up to n messages of the quota, and returns how many.
	Take(n int) int
	// Available reports whether Take would return more than 0 now.
	Available() bool
	// Exhausted reports whether the quota stays empty until an operator raises the limit.
	Exhausted() bool
}

// SetMoving begins or ends a move. quota is nil unless the subscription must store its messages.
func (d *Dispatcher) SetMoving(on bool, quota Quota) {
	if d.moving == on && d.quota == quota {
		return
	}
	d.moving, d.quota = on, quota
	for z := range d.snoozed {
		if d.storing() {
			d.endEarly(z)
		}
	}
	for !on && d.queue.setAside.len() > 0 {
		d.queue.arrived.push(d.queue.setAside.pop())
	}
	d.UpdateCredit()
}

// Moving reports whether a move keeps the handlers from running.
func (d *Dispatcher) Moving() bool { return d.moving }

// Handling reports whether a handler is running.
func (d *Dispatcher) Handling() bool {
	return slices.ContainsFunc(d.workers.all, func(w *worker) bool { return w.running.first != nil })
}

func (d *Dispatcher) storing() bool { return d.quota != nil }

// setAside holds back a replayed dead letter until the move has ended, and reports whether j is one. It frees
// the job's key, so that the broker's messages with that key can be stored.
func (d *Dispatcher) setAside(j job) bool {
	if !d.moving || j.item.Origin != stream.FromDeadLetter {
		return false
	}
	if j.key != nil {
		j.key.refs++
	}
	if j.ownsKey {
		j.ownsKey = false
		d.queue.free(j.key)
	}
	d.queue.setAside.push(j)
	return true
}
