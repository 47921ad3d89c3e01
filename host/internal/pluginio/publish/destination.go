// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"strings"
	"time"

	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// maxTracked bounds the idle destinations that are tracked, because their names can come from messages.
	maxTracked = 10_000
	// forgetSample is how many destinations are compared to find one to forget.
	forgetSample = 64
	// forgetAfter is how long a failure is reported if nothing more is published to the destination.
	// forgetCopyAfter applies to copies, and must exceed the longest time that a copy stays parked.
	forgetAfter     = 2 * time.Minute
	forgetCopyAfter = 7 * time.Minute
)

// destination is the state of a destination that has recently failed or been slow. Healthy
// destinations are not tracked.
type destination struct {
	name, family string // the name and its pattern (see familyOf); both are immutable

	updated time.Time // when the destination last failed or was slow
	expires time.Time // when to forget the destination, if it is idle
	ofCopy  bool      // the latest failure was of a retry copy or dead letter
	refusals
	slowness
	waiters int
	outbox  *blockedOutbox // nil unless outbox messages wait for this destination

	warned      time.Time // when a failure was last logged
	unrecovered bool      // a failure was logged, and its recovery has not been
}

// queueing reports whether publishes may be in the destination's own queues.
func (d *destination) queueing() bool { return d.deferring() || d.slow }

func (d *destination) idle() bool { return !d.queueing() && d.waiters == 0 }

// The remaining methods need the lock.

// destinationOf returns the state of p's destination, or nil if that is healthy.
func (w *Window) destinationOf(p *Item) *destination {
	if len(w.destinations) == 0 {
		return nil
	}
	return w.destinations[p.Out.Message.Name]
}

func (w *Window) lookUpOrAdd(name string) *destination {
	d := w.destinations[name]
	if d == nil {
		w.forgetOne()
		name = strings.Clone(name)
		d = &destination{name: name, family: familyOf(name), refusals: newRefusals()}
		w.destinations[name] = d
		w.startSweeper()
	}
	return d
}

// track notes that p has failed or is slow, and returns the state of its destination.
func (w *Window) track(p *Item) *destination {
	d := w.lookUpOrAdd(p.Out.Message.Name)
	d.updated, d.expires = time.Now(), time.Now().Add(forgetAfter)
	d.ofCopy = p.Kind == KindCopy && !p.Fixed
	if d.ofCopy {
		d.expires = d.updated.Add(forgetCopyAfter)
	}
	return d
}

// forgetOne makes room for another destination. From a random sample, it forgets the idle destination
// that has gone longest without a failure. Destinations that are in use are never forgotten, but their
// number is bounded by the configuration, by maxSlow and by the owners of Waiters.
func (w *Window) forgetOne() {
	if len(w.destinations) < maxTracked {
		return
	}
	var oldest *destination
	compared := 0
	for _, d := range w.destinations {
		if d.idle() && (oldest == nil || d.updated.Before(oldest.updated)) {
			oldest = d
		}
		compared++
		if compared == forgetSample {
			break
		}
	}
	if oldest != nil {
		w.forget(oldest)
	}
}

func (w *Window) forget(d *destination) {
	w.turns.cancel(d.turn)
	delete(w.destinations, d.name)
	delete(w.queueing, d)
}

// noteReceipt updates the state of the destination of a publish that was sent.
func (w *Window) noteReceipt(p *Item, r frame.Receipt) {
	d := w.destinationOf(p)
	if d != nil {
		d.answeredAt = time.Now()
	}
	switch {
	case r.Status == frame.ReceiptConfirmed:
		if d != nil {
			w.accept(d, p)
			w.logRecovery(d)
		}
	case !p.isReply() && w.blame(r) == BlameDestination: // a reply fails if the requester has gone, which is not an outage
		d = w.track(p)
		d.refuse(p, r.Fault, w.lastSeq)
		if p.Fixed && p.Kind != KindCopy { // the outbox reports its own failures, with their IDs
			w.logFailure(d)
		}
	}
}
