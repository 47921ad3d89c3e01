// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/host/internal/outbox"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// sends are the publishes that a handler's result depends on. They are not pooled,
// because a receipt can arrive after the settlement has moved on.
type sends struct {
	s     *Settlement
	token uint64 // of the settlement's wait

	mu      sync.Mutex
	missing int
	all     []send
	one     [1]send // backs all in the usual case
}

type send struct {
	outbox.Publish
	box      *outbox.Outbox
	answered bool
	receipt  frame.Receipt
}

// sendAll queues all of the handler's publishes, or none if one cannot be sent. The plan
// is made when the receipts are in.
func sendAll(s *Settlement) {
	e, publishes := s.e, s.run.result.Publishes
	d := &sends{s: s, missing: len(publishes)}
	if d.all = d.one[:]; len(publishes) > 1 {
		d.all = make([]send, len(publishes))
	}
	ok := true
	for i := range publishes {
		ok = d.prepare(i, &publishes[i]) && ok
	}
	e.Lock.Lock()
	more := s.item.Backlogged()
	d.token = s.startWait(waitSends, time.Now().Add(e.o.PublishTimeout))
	if s.wait.sends = d; !ok {
		s.endWait()
	}
	e.Lock.Unlock()
	if !ok {
		d.complete()
		return
	}
	for i := range d.all {
		d.all[i].More = more
		d.all[i].box.Send(&d.all[i].Publish)
	}
}

// prepare fills in publish i and reports whether it can be sent.
func (d *sends) prepare(i int, p *Publish) bool {
	one := &d.all[i]
	one.Kind, one.Receiver, one.Token = outbox.KindHandler, d, uint64(i)
	one.Out = frame.Outgoing{Message: p.Message, Purpose: p.Purpose, Options: p.Options, DedupID: p.DedupID, DeliverAfter: p.DeliverAfter}
	one.Out.Message.Name, one.Caps = p.To.Name, p.Caps
	if p.WithCarry {
		one.Out.Carry = d.s.item.Delivery().Carry
	}
	var fault *core.Fault
	if one.box = d.s.e.o.Outboxes(p.To.Endpoint); one.box == nil {
		fault = outbox.NotConfigured(p.To.Endpoint)
	} else if fault = one.Check(); fault == nil {
		fault = one.box.Unavailable()
	}
	if fault != nil {
		one.answered, one.receipt = true, frame.Receipt{Status: frame.ReceiptRefused, Fault: fault}
	}
	return fault == nil
}

// Receive implements outbox.Receiver.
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
			one.answered, one.receipt = true, outbox.TimeoutReceipt(one.box.Cancel(&one.Publish))
		}
	}
}

// complete executes the handler's result, or its replacement if a publish failed. On a
// source without acks an inconclusive receipt counts as sent, unless a journal makes the
// retry dependable.
func (d *sends) complete() {
	s, r := d.s, &d.s.run
	var failure *PublishError
	for i := range d.all {
		one, p := &d.all[i], &r.result.Publishes[i]
		if !one.answered || one.receipt.Status == frame.ReceiptConfirmed {
			continue
		}
		maybeSent := one.receipt.Status != frame.ReceiptRefused
		if maybeSent && one.receipt.ID == 0 { // not the plugin's own receipt, so it may still be reading
			s.item.PinFrame()
		}
		if maybeSent && s.decision.Source.Ack == core.AckNone && !s.e.o.Retries.Offloads() {
			s.e.log.unconfirmed.Warn("publish was neither confirmed nor refused; counted as sent",
				"generation", r.generation, "delivery", r.id, "attempt", s.Delivery.Number,
				"destination", p.To.String(), "error", errtext.Fault(one.receipt.Fault))
		} else if failure == nil {
			failure = &PublishError{
				To: p.To, Purpose: p.Purpose, Type: p.Type, MaybeSent: maybeSent,
				Fault: one.receipt.Fault, Down: one.box != nil && one.box.Down(one.receipt),
			}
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
	s.execute()
}
