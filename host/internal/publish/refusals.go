// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/backoff"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// refusals has the publishes that wait for a destination that has refused messages.
//
// They are sent one at a time, because a nearly full queue could refuse one and accept the next.
// That lasts until all that were waiting at the last refusal are confirmed.
type refusals struct {
	fault         *core.Fault // of the last refusal; nil once a message is accepted
	refusingSince time.Time
	refusedID     string // of the message that the others wait behind, in case it is the cause
	deferred      queue  // in the order of Send
	probe         *Item  // the deferred publish that is in flight
	lastDeferred  uint64 // the seq of the last publish that is sent alone

	delays  backoff.Sequence
	retryAt time.Time
	timer   *time.Timer // nil unless it is running
}

func newRefusals() refusals {
	return refusals{delays: backoff.Sequence{First: firstDelay, Limit: maxDelay, Jitter: jitter}}
}

// deferring reports whether any publish waits for the destination.
func (r *refusals) deferring() bool { return r.deferred.first != nil || r.probe != nil }

// defers reports whether p must wait.
func (r *refusals) defers(p *Item) bool {
	return p.Waits && p.Fixed && (r.fault != nil || r.deferring())
}

// refuse notes that the destination has refused p. lastSeq is that of the window's newest publish.
func (r *refusals) refuse(p *Item, f *core.Fault, lastSeq uint64) {
	first := r.fault == nil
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

func (r *refusals) accept() {
	r.fault, r.refusedID, r.retryAt = nil, "", time.Time{}
	r.delays.Reset()
}

// The remaining methods need the lock.

// deferRefused keeps a sent publish for another try if its destination is to blame for its receipt.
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
	w.unlink(p)
	p.stage = stageQueued
	d.deferred.insert(p)
	return true
}

// admitDeferred sends the first deferred publish when it is due, or ends the wait of all of them.
func (w *Window) admitDeferred(d *destination) {
	p := d.deferred.first
	if p == nil || d.probe != nil || w.interrupted() {
		return
	}
	switch wait := time.Until(d.retryAt); {
	case d.fault == nil && p.seq > d.lastDeferred:
		w.others.merge(&d.deferred)
	case wait <= 0:
		d.deferred.remove(p)
		d.probe = p
		w.write(p, &d.used)
	case d.timer == nil:
		d.timer = time.AfterFunc(wait, func() { w.onRetryDue(d) })
	}
}

func (w *Window) onRetryDue(d *destination) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d.timer = nil
	w.admit()
}
