// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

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
func (r *refusals) refuse(p *Item, f *core.Fault, lastSeq uint64) {
	first := r.fault == nil
	if first {
		r.firstRefused = time.Now()
	}
	if first && !r.deferring() {
		r.refusingSince = time.Now()
	}
	r.fault, r.lastDeferred = f, lastSeq
	if first || p == r.probe {
		r.retryAt = time.Now().Add(max(f.RetryAfter, r.delays.Next()))
		if p.Fixed {
			r.refusedID = p.Out.Message.ID()
		}
	}
}

// The remaining methods need the lock.

// accept notes that the destination has confirmed p.
func (w *Window) accept(d *destination, p *Item) {
	if d.fault != nil && p == d.probe {
		w.turns.succeeded(d.family)
	}
	w.turns.cancel(d.turn)
	d.fault, d.refusedID, d.turn, d.mayTry = nil, "", nil, false
	d.acceptedAt = time.Now()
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
