// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/backoff"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// refusals holds the publishes that wait for a destination that has refused messages.
//
// They are sent one at a time, because a nearly full queue could refuse one and accept the next.
// That lasts until all that were waiting at the last refusal are confirmed.
type refusals struct {
	fault         *core.Fault // of the last refusal; nil once a message is accepted
	refusingSince time.Time
	refusedID     string // of the message that the others wait behind, in case it is the cause
	held          queue  // in the order of Send
	probe         *Item  // the held publish that is in flight
	lastHeld      uint64 // the seq of the last publish that is sent alone

	delays  backoff.Sequence
	retryAt time.Time
	timer   *time.Timer // nil unless it is running
}

func newRefusals() refusals {
	return refusals{delays: backoff.Sequence{First: firstDelay, Limit: maxDelay, Jitter: jitter}}
}

// holding reports whether any publish waits for the destination.
func (r *refusals) holding() bool { return r.held.first != nil || r.probe != nil }

// holds reports whether p must wait.
func (r *refusals) holds(p *Item) bool {
	return p.Waits && p.Fixed && (r.fault != nil || r.holding())
}

// refuse notes that the destination has refused p. lastSeq is that of the window's newest publish.
func (r *refusals) refuse(p *Item, f *core.Fault, lastSeq uint64) {
	first := r.fault == nil
	if first && !r.holding() {
		r.refusingSince = time.Now()
	}
	r.fault, r.lastHeld = f, lastSeq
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

// hold keeps a sent publish for another try if its destination is to blame for its receipt.
func (w *Window) hold(p *Item, r frame.Receipt) bool {
	d := w.destinationOf(p)
	if r.Status == frame.ReceiptConfirmed || d == nil || !d.holds(p) || w.blame(r) != BlameDestination || w.ended() != nil {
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
	d.held.insert(p)
	return true
}

// admitHeld sends the first held publish when it is due, or ends the wait of all of them.
func (w *Window) admitHeld(d *destination) {
	p := d.held.first
	if p == nil || d.probe != nil || w.interrupted() {
		return
	}
	switch wait := time.Until(d.retryAt); {
	case d.fault == nil && p.seq > d.lastHeld:
		w.others.merge(&d.held)
	case wait <= 0:
		d.held.remove(p)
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
