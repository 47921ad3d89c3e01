// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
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
	// awaitedFor is how long a call of NoteAwaited lasts.
	awaitedFor = 5 * time.Second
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
	noted   time.Time      // the latest call of NoteAwaited
	outbox  *blockedOutbox // nil unless outbox messages wait for this destination

	warned      time.Time // when a failure was last logged
	unrecovered bool      // a failure was logged, and its recovery has not been
}

// queueing reports whether publishes may be in the destination's own queues.
func (d *destination) queueing() bool { return d.deferring() || d.slow }

func (d *destination) idle() bool { return !d.queueing() && d.waiters == 0 }

// awaited reports whether messages wait for the destination outside the window.
func (d *destination) awaited() bool { return d.waiters > 0 || time.Since(d.noted) < awaitedFor }

// refusals holds the publishes that wait for a destination that has refused messages.
//
// They are sent one at a time, because a nearly full queue could refuse one and accept the next.
// This continues until every publish that was waiting at the last refusal is confirmed.
type refusals struct {
	fault         *core.Fault // the fault of the last refusal; nil once a message is accepted
	firstRefused  time.Time   // the first refusal since the last accepted message; only valid with fault
	refusingSince time.Time   // like firstRefused, but kept until the deferred publishes are all sent
	acceptedAt    time.Time   // when a message was last accepted; zero if none was since the first refusal
	refusedID     string      // the ID of the message that blocks the others, in case it is the cause
	deferred      queue       // the waiting publishes, in the order of Send
	probe         *Item       // the deferred publish that is in flight
	lastDeferred  uint64      // publishes up to this seq are sent one at a time

	delays  backoff.Sequence
	retryAt time.Time
	// backoff is the least delay after a partial refusal, and otherwise 0. Each try then duplicates the message
	// in the destination's other queues.
	backoff time.Duration
	turn    *turn // the rate limiter's slot for the next probe; nil once it is granted
	mayTry  bool  // the rate limiter has allowed the next probe
}

func newRefusals() refusals {
	return refusals{delays: backoff.Sequence{First: firstDelay, Limit: maxDelay, Jitter: jitter}}
}

// deferring reports whether any publish waits for the destination.
func (r *refusals) deferring() bool { return r.deferred.first != nil || r.probe != nil }

// defers reports whether p must wait for the destination.
func (r *refusals) defers(p *Item) bool {
	return p.Waits && p.Fixed && (r.fault != nil || r.deferring())
}

// refuse notes that the destination has refused p. lastSeq is the seq of the window's newest publish.
func (r *refusals) refuse(p *Item, receipt frame.Receipt, lastSeq uint64) {
	f, first := receipt.Fault, r.fault == nil
	if first {
		r.firstRefused = time.Now()
	}
	if first && !r.deferring() {
		r.refusingSince = time.Now()
	}
	r.fault, r.lastDeferred, r.backoff = f, lastSeq, 0
	if receipt.Status == frame.ReceiptUnknown && f.Code == core.FaultConflict {
		r.backoff = backoff.ByAge(time.Since(r.firstRefused))
	}
	if first || p == r.probe {
		r.retryAt = time.Now().Add(max(f.RetryAfter, r.delays.Next(), r.backoff))
		if p.Fixed {
			r.refusedID = p.Out.Message.ID()
		}
	}
}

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
		case d.idle() && !d.awaited() && time.Now().After(d.expires):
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
		d.refuse(p, r, w.lastSeq)
		if p.Fixed && p.Kind != KindCopy { // the outbox reports its own failures, with their IDs
			w.logFailure(d)
		}
	}
}

// accept notes that the destination has confirmed p.
func (w *Window) accept(d *destination, p *Item) {
	if d.fault != nil && p == d.probe {
		w.turns.succeeded(d.family)
	}
	w.forgetRefusals(d)
	d.acceptedAt = time.Now()
}

func (w *Window) forgetRefusals(d *destination) {
	w.turns.cancel(d.turn)
	d.fault, d.refusedID, d.turn, d.mayTry, d.backoff = nil, "", nil, false, 0
	d.delays.Reset()
}

// deferredQueue returns d.deferred, to add a publish to it.
func (w *Window) deferredQueue(d *destination) *queue {
	w.queueing[d] = struct{}{}
	return &d.deferred
}

// deferRefused keeps a failed publish for another try if its destination caused the failure.
func (w *Window) deferRefused(p *Item, r frame.Receipt) bool {
	d := w.destinationOf(p)
	if r.Status == frame.ReceiptConfirmed || d == nil || !d.defers(p) || w.blame(r) != BlameDestination || w.ended() != nil {
		return false
	}
	if r.Status != frame.ReceiptRefused {
		if !p.ResendUnknown {
			return false
		}
		p.resent = true
	}
	w.requeue(p, w.deferredQueue(d))
	return true
}

// admitDeferred sends the first deferred publish when it is due. Once the destination has recovered,
// it returns the remaining publishes to the shared queue.
func (w *Window) admitDeferred(d *destination) {
	p := d.deferred.first
	if p == nil || d.probe != nil || w.interrupted() {
		return
	}
	switch {
	case d.fault == nil && p.seq > d.lastDeferred:
		w.others.merge(&d.deferred)
	case d.fault == nil || d.mayTry:
		d.deferred.remove(p)
		d.probe, d.mayTry = p, false
		w.write(p, &d.used)
	case d.turn == nil:
		w.requestTurn(d)
	}
}

func (w *Window) requestTurn(d *destination) {
	var t *turn
	t = w.turns.request(d.family, time.Until(d.retryAt), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if d.turn == t {
			d.turn, d.mayTry = nil, true
			w.admit()
		}
	})
	d.turn = t
}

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
