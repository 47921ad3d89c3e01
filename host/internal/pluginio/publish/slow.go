// SPDX-License-Identifier: Apache-2.0

package publish

import "time"

const (
	// sweepInterval is how often the window looks for slow destinations. A destination is slow if one
	// of its publishes is in flight during two sweeps.
	sweepInterval = time.Second
	// silentAfter is how long a slow destination may send no receipts before it counts as failing.
	silentAfter = 10 * time.Second
	// cutNoticed is how long a plugin may need to notice that its connection drops all packets.
	cutNoticed = 3 * time.Minute
	// maxSlow bounds the destinations with a window of their own. Together they stay below the
	// SDK's limit on publishes in flight.
	maxSlow = 16
)

// slowness gives a slow destination a window of its own, so that its publishes do not fill the
// one that the others share.
type slowness struct {
	slow       bool
	used       usage
	queued     queue     // publishes that wait for room in the window, in the order of Send
	answeredAt time.Time // when this destination, or a publish queued ahead of it, last got a receipt
}

func (s *slowness) silent() bool {
	return s.slow && s.used.messages > 0 && time.Since(s.answeredAt) >= silentAfter
}

// Advanced returns when a publish ahead of p last got its receipt, to within sweepInterval. As long
// as such receipts keep arriving, p is not stuck but only queued behind a slow link.
func (w *Window) Advanced(p *Item) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.stage == stageNew || p.stage == stageDone { // the caller owns p's message, so it must not be read
		return w.timeAt(p.advanced)
	}
	switch d := w.destinationOf(p); {
	case d != nil && d.slow && (p.list == &d.queued || p.stage == stageJoined):
		return d.answeredAt
	case p.list == &w.others, p.list == &w.copies, p.stage == stageJoined:
		return w.timeAt(w.answeredAt)
	}
	return w.timeAt(p.advanced)
}

// timeAt converts an offset from the window's creation to a time. An offset of 0 gives the zero time.
func (w *Window) timeAt(offset time.Duration) time.Time {
	if offset == 0 {
		return time.Time{}
	}
	return w.created.Add(offset)
}

// sweep runs once a second while publishes are in flight or destinations are tracked.
func (w *Window) sweep() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sweeper = nil
	slow := w.findSlow()
	w.noteAdvance(slow)
	for _, d := range w.destinations {
		if !d.queueing() {
			delete(w.queueing, d)
		}
		switch {
		case d.slow && !slow[d]:
			w.endSlow(d)
		case d.slow && w.interrupted(): // the connection is interrupted, so the destination is not at fault
			d.answeredAt = time.Now()
		case d.silent():
			w.logFailure(d)
		case d.idle() && time.Now().After(d.expires):
			w.forget(d)
		}
	}
	w.admit()
	w.mu.Notify() // Drain may find the link stuck by now
	if w.used.messages > 0 || len(w.destinations) > 0 {
		w.startSweeper()
	}
}

// The remaining methods need the lock.

func (w *Window) startSweeper() {
	if w.sweeper == nil && !w.closed {
		w.sweeper = time.AfterFunc(sweepInterval, w.sweep)
	}
}

// mayBeCut reports whether a destination may be silent only because the link is dropping all packets.
func (w *Window) mayBeCut(d *destination) bool {
	othersAnswer := w.timeAt(w.answeredAt).After(d.answeredAt.Add(2 * sweepInterval)) // both times are only accurate to one sweep
	return !othersAnswer && time.Since(d.answeredAt) < cutNoticed
}

// findSlow returns the slow destinations, and moves their publishes to their own windows.
func (w *Window) findSlow() map[*destination]bool {
	c, slow := w.conn, make(map[*destination]bool)
	if c == nil {
		return slow
	}
	room := maxSlow
	for d := range w.queueing {
		if d.slow {
			room--
		}
	}
	for id, p := range c.sent {
		d := w.destinationOf(p)
		known := d != nil && d.slow
		if id > c.lastSwept || !known && room == 0 {
			continue
		}
		d = w.track(p)
		if !known {
			d.slow, d.answeredAt = true, time.Now().Add(-sweepInterval)
			w.queueing[d] = struct{}{}
			room--
		}
		slow[d] = true
	}
	c.lastSwept = c.lastID
	for _, p := range c.sent {
		if d := w.destinationOf(p); slow[d] {
			p.window.remove(p)
			d.used.add(p)
		}
	}
	return slow
}

// noteAdvance records progress for the publishes and slow destinations that are queued behind a
// publish that got its receipt since the last sweep.
func (w *Window) noteAdvance(slow map[*destination]bool) {
	c := w.conn
	if c == nil || c.firstAnswered == 0 {
		return
	}
	now := time.Now()
	w.answeredAt = now.Sub(w.created)
	for p := c.ready.first; p != nil; p = p.next { // these publishes have not been written to the stream yet
		p.advanced = w.answeredAt
	}
	overtaken := make(map[*destination]bool)
	for id, p := range c.sent {
		if id > c.firstAnswered {
			p.advanced = w.answeredAt
		} else {
			overtaken[w.destinationOf(p)] = true
		}
	}
	for d := range slow {
		if !overtaken[d] {
			d.answeredAt = now
		}
	}
	c.firstAnswered = 0
}

// endSlow lets a destination share the endpoint's window again.
func (w *Window) endSlow(d *destination) {
	d.slow = false
	var copies, others queue
	for p := d.queued.first; p != nil; p = d.queued.first {
		d.queued.remove(p)
		if p.Kind == KindCopy {
			copies.push(p)
		} else {
			others.push(p)
		}
	}
	w.copies.merge(&copies)
	w.others.merge(&others)
}
