// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/host/internal/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// sends are the publishes that a handler's result depends on. They are not pooled,
// because a receipt can arrive after the settlement has moved on.
//
// They wait out an outage of their endpoint or destination, which is no fault of the message.
type sends struct {
	s        *Settlement
	token    uint64    // of the settlement's wait
	deadline time.Time // of the publish timeout; guarded by the subscription's lock
	// reassigned means that the wait was ended because the message is moving to another replica.
	// The subscription's lock guards it.
	reassigned bool
	queued     atomic.Bool // sendAll no longer uses the publishes

	mu      sync.Mutex
	missing int
	stopped bool // the host has ended the wait, and not a receipt
	all     []send
	one     [1]send // backs all in the usual case
}

type send struct {
	publish.Item
	window   *publish.Window
	answered bool
	receipt  frame.Receipt
}

func (one *send) confirmed() bool {
	return one.answered && one.receipt.Status == frame.ReceiptConfirmed
}

// sendAll queues all of the handler's publishes, or none if one cannot be sent. The plan
// is made when the receipts are in.
func sendAll(s *Settlement) {
	e, publishes := s.e, s.run.result.Publishes
	d := &sends{s: s, deadline: time.Now().Add(e.o.PublishTimeout), missing: len(publishes)}
	d.all = d.one[:]
	if len(publishes) > 1 {
		d.all = make([]send, len(publishes))
	}
	ok := true
	for i := range publishes {
		ok = d.prepare(i, &publishes[i]) && ok
	}
	patience := s.patience()
	if ok && d.outlasts(patience) {
		e.Lock.Lock()
		e.endOutlastedWaits()
		e.Lock.Unlock()
		s.leaveSource(publishes)
		return
	}
	e.Lock.Lock()
	more := s.item.Backlogged()
	d.token = s.startWait(waitSends, time.Time{})
	s.wait.sends = d
	d.setAlarm(patience)
	if !ok {
		s.endWait()
	}
	returns := s.item.Returns()
	d.reassigned = s.item.Leaving() || s.reassigned() != nil
	release := d.reassigned || s.leaving() && (returns || s.decision.Journal)
	e.Lock.Unlock()
	if !ok {
		d.complete()
		return
	}
	for i := range d.all {
		d.all[i].More = more
		d.all[i].window.Send(&d.all[i].Item)
	}
	d.queued.Store(true)
	if release {
		d.stopWaiting(returns)
	}
}

// leaving reports whether the host is shutting down, or the broker has taken the message back.
func (s *Settlement) leaving() bool {
	return s.e.Phase() >= Draining || s.item.Void() == core.VoidReturns
}

// assumesSent reports whether an inconclusive receipt counts as sent. It does on a source
// without acks, unless a journal makes the retry dependable.
func (s *Settlement) assumesSent() bool {
	return s.decision.Source.Ack == core.AckNone && !s.e.o.Copies.Offloads()
}

// release stops the wait for an endpoint when the delivery is leaving. A message that neither
// the broker nor a journal would keep waits on until the publish timeout. The lock is held.
func (d *sends) release() {
	if returns := d.s.item.Returns(); returns || d.s.decision.Journal {
		d.s.e.Lock.After(func() { d.stopWaiting(returns) })
	}
}

// releaseIfReassigned stops the wait for an outage when the message is moving to another replica. A
// publish that waited on could follow newer ones of its key. The lock is held.
func (d *sends) releaseIfReassigned() {
	if !d.reassigned && (d.s.item.Leaving() || d.s.reassigned() != nil) {
		d.reassigned = true
		d.release()
	}
}

// stopWaiting fails the publishes that wait for their endpoint. If the message returns, that
// includes those that a disconnected plugin holds.
func (d *sends) stopWaiting(returns bool) {
	d.mu.Lock()
	d.stopped = true
	d.mu.Unlock()
	stuck := false
	for i := range d.all {
		stuck = d.all[i].window.StopWaiting(&d.all[i].Item) || stuck
	}
	if stuck && returns && d.s.claim(d.token) {
		d.s.item.PinFrame() // sendAll may still be queueing
		d.timeOut()
	}
}

// onAlarm ends the wait if that is due. The lock is held.
func (d *sends) onAlarm() {
	s, now := d.s, time.Now()
	patience := s.patience()
	if d.outlasts(patience) {
		s.e.endOutlastedWaits()
	}
	if s.wait.sends != d {
		return
	}
	if !now.Before(d.deadline) && !s.leaving() {
		d.extendDeadline(patience)
	}
	if !now.Before(d.deadline) {
		s.e.Lock.After(d.timeOut)
		s.endWait()
		return
	}
	d.setAlarm(patience)
}

// extendDeadline keeps an outage from counting against the publish timeout. A missing receipt
// from a fixed destination is an outage too, but a delivery with patience leaves its source then.
func (d *sends) extendDeadline(patience time.Duration) {
	timeout := d.s.e.o.PublishTimeout
	switch {
	case !d.onlyFixedLeft():
		d.deadline = d.lastOutage().Add(timeout)
	case patience == 0:
		d.deadline = time.Now().Add(timeout)
	}
}

// setAlarm needs the lock.
func (d *sends) setAlarm(patience time.Duration) {
	w := &d.s.wait
	w.due = d.deadline
	if patience > 0 {
		w.due = clock.Earliest(w.due, time.Now().Add(outageCheck))
	}
	d.s.e.Clock.Set(&w.alarm, w.due)
}

func (d *sends) onlyFixedLeft() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.all {
		if one := &d.all[i]; !one.Fixed && !one.confirmed() {
			return false
		}
	}
	return true
}

// outlasts reports whether the publishes wait for an outage that has lasted as long as a positive
// patience.
func (d *sends) outlasts(patience time.Duration) bool {
	if patience <= 0 || !d.onlyFixedLeft() {
		return false
	}
	for i := range d.all {
		since := d.all[i].window.FailingSince(d.all[i].Out.Message.Name)
		if !since.IsZero() && time.Since(since) >= patience {
			return true
		}
	}
	return false
}

// lastOutage returns when one of the endpoints was last down or disconnected.
func (d *sends) lastOutage() (last time.Time) {
	for i := range d.all {
		switch now, ended := d.all[i].window.Outage(); {
		case now:
			return time.Now()
		case ended.After(last):
			last = ended
		}
	}
	return last
}

// prepare fills in publish i and reports whether it can be sent.
func (d *sends) prepare(i int, p *Publish) bool {
	one := &d.all[i]
	one.Kind, one.Receiver, one.Token = publish.KindHandler, d, uint64(i)
	one.Waits, one.ResendUnknown = true, !d.s.assumesSent()
	one.Fixed = p.Fixed && d.s.MayOutwait()
	one.Out = frame.Outgoing{Message: p.Message, Purpose: p.Purpose, Options: p.Options, DedupID: p.DedupID, DeliverAfter: p.DeliverAfter}
	one.Out.Message.Name, one.Caps = p.To.Name, p.Caps
	if p.WithCarry {
		one.Out.Carry = d.s.item.Delivery().Carry
	}
	var fault *core.Fault
	one.window = d.s.e.o.PublishWindows(p.To.Endpoint)
	if one.window == nil {
		fault = publish.NotConfigured(p.To.Endpoint)
	} else {
		fault = one.Check()
	}
	if fault == nil {
		fault = one.window.Unavailable()
	}
	if fault != nil {
		one.answered, one.receipt = true, frame.Receipt{Status: frame.ReceiptRefused, Fault: fault}
	}
	return fault == nil
}

// Receive implements publish.Receiver.
func (d *sends) Receive(i uint64, r frame.Receipt) {
	d.mu.Lock()
	last := false
	if one := &d.all[i]; !one.answered {
		one.answered, one.receipt = true, r
		d.missing--
		last = d.missing == 0
	}
	d.mu.Unlock()
	if last && d.s.claim(d.token) {
		d.complete()
	}
}

func (d *sends) timeOut() {
	d.cancel()
	d.complete()
}

func (d *sends) abandon() {
	d.cancel()
	d.s.item.PinFrame()
	d.s.run.effects |= interrupted
	d.s.finish()
}

// cancel withdraws unsent publishes and stops waiting for the others.
func (d *sends) cancel() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopped = true
	for i := range d.all {
		if one := &d.all[i]; !one.answered {
			one.answered, one.receipt = true, publish.TimeoutReceipt(one.window.Cancel(&one.Item))
		}
	}
}
