// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/host/internal/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// sends are the publishes that a handler's result depends on. They are not pooled,
// because a receipt can arrive after the settlement has moved on.
//
// They wait out a restart or reconnect of their endpoint, which is no fault of the message.
type sends struct {
	s     *Settlement
	token uint64 // of the settlement's wait

	mu      sync.Mutex
	missing int
	all     []send
	one     [1]send // backs all in the usual case
}

type send struct {
	publish.Item
	window   *publish.Window
	answered bool
	receipt  frame.Receipt
}

// sendAll queues all of the handler's publishes, or none if one cannot be sent. The plan
// is made when the receipts are in.
func sendAll(s *Settlement) {
	e, publishes := s.e, s.run.result.Publishes
	d := &sends{s: s, missing: len(publishes)}
	d.all = d.one[:]
	if len(publishes) > 1 {
		d.all = make([]send, len(publishes))
	}
	ok := true
	for i := range publishes {
		ok = d.prepare(i, &publishes[i]) && ok
	}
	e.Lock.Lock()
	more := s.item.Backlogged()
	d.token = s.startWait(waitSends, time.Now().Add(e.o.PublishTimeout))
	s.wait.sends = d
	if !ok {
		s.endWait()
	}
	returns := s.item.Returns()
	release := s.leaving() && (returns || s.decision.Journal)
	e.Lock.Unlock()
	if !ok {
		d.complete()
		return
	}
	for i := range d.all {
		d.all[i].More = more
		d.all[i].window.Send(&d.all[i].Item)
	}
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

// stopWaiting fails the publishes that wait for their endpoint. If the message returns, that
// includes those that a disconnected plugin holds.
func (d *sends) stopWaiting(returns bool) {
	stuck := false
	for i := range d.all {
		stuck = d.all[i].window.StopWaiting(&d.all[i].Item) || stuck
	}
	if stuck && returns && d.s.claim(d.token) {
		d.s.item.PinFrame() // sendAll may still be queueing
		d.timeOut()
	}
}

// onAlarm ends the wait, unless an outage has taken up some of the publish timeout. The lock is
// held.
func (d *sends) onAlarm() {
	s := d.s
	if due := d.lastOutage().Add(s.e.o.PublishTimeout); !s.leaving() && time.Now().Before(due) {
		s.wait.due = due
		s.e.Clock.Set(&s.wait.alarm, due)
		return
	}
	s.e.Lock.After(d.timeOut)
	s.endWait()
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
	for i := range d.all {
		if one := &d.all[i]; !one.answered {
			one.answered, one.receipt = true, publish.TimeoutReceipt(one.window.Cancel(&one.Item))
		}
	}
}

// complete executes the handler's result, or its replacement if a publish failed.
func (d *sends) complete() {
	s, r := d.s, &d.s.run
	var failure *PublishError
	yields := false
	for i := range d.all {
		one, p := &d.all[i], &r.result.Publishes[i]
		if one.Resent() { // a lost in-process transport may still be reading
			s.item.PinFrame()
		}
		if !one.answered || one.receipt.Status == frame.ReceiptConfirmed {
			continue
		}
		maybeSent := one.receipt.Status != frame.ReceiptRefused
		if maybeSent && one.receipt.ID == 0 { // not the plugin's own receipt, so it may still be reading
			s.item.PinFrame()
		}
		if maybeSent && s.assumesSent() {
			s.e.log.unconfirmed.Warn("publish was neither confirmed nor refused; counted as sent",
				"generation", r.generation, "delivery", r.id, "attempt", s.Delivery.Number,
				"destination", p.To.String(), "error", errtext.Fault(one.receipt.Fault))
		} else if failure == nil {
			failure = &PublishError{
				To: p.To, Purpose: p.Purpose, Type: p.Type, MaybeSent: maybeSent || one.Resent(),
				Fault: one.receipt.Fault, Down: one.window != nil && one.window.Down(one.receipt),
			}
			yields = s.item.Void() == core.VoidLive && s.item.Returns() && one.cutShort(s.e.Phase())
		}
	}
	switch {
	case failure == nil && s.needsNoPlan(&r.result):
		s.ack()
		s.reset()
		return
	case failure == nil:
	case r.result.Failed != nil:
		r.result = r.result.Failed(&s.Delivery, failure)
	case failure.Purpose == uint8(transportpb.Purpose_PURPOSE_REPLY):
		r.result = HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseReplyFailed}, Err: failure}
	default:
		r.result = HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: failure}
	}
	if !yields {
		s.execute()
		return
	}
	s.e.Lock.Lock()
	s.e.Dispatcher.Halt() // or the next message of its key could overtake it
	s.e.Lock.Unlock()
	s.Yield(&r.result)
}

// cutShort reports whether the publish failed because shutdown left no time to wait for its
// endpoint.
func (one *send) cutShort(phase Phase) bool {
	if one.window == nil {
		return false
	}
	outage, _ := one.window.Outage()
	return one.window.Closed(one.receipt) || phase >= Draining && (outage || one.window.Down(one.receipt))
}
