// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/host/internal/publish"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// complete executes the handler's result, or its replacement if a publish failed.
func (d *sends) complete() {
	s, r := d.s, &d.s.run
	unsent, outage := d.unsent()
	if len(unsent) == 0 {
		if s.needsNoPlan(&r.result) && !r.effects.has(renewed) {
			s.ack()
			s.reset()
		} else {
			s.execute()
		}
		return
	}
	if !outage {
		s.noteLastAttempt(true)
	}
	s.e.Lock.Lock()
	reassigned, handover := d.reassigned, s.item.Leaving()
	s.e.Lock.Unlock()
	returning := s.item.Returns() && (s.leaving() || reassigned)
	if outage && !returning && s.leavesSource() {
		publishes := make([]Publish, len(unsent))
		for n, i := range unsent {
			publishes[n] = r.result.Publishes[i]
		}
		s.leaveSource(publishes)
		return
	}
	cutShort := s.item.Void() == core.VoidLive && s.item.Returns() && d.all[unsent[0]].cutShort(s.e.Phase())
	r.result = d.failedResult(unsent[0])
	switch {
	case !cutShort && (!outage || !returning):
		s.execute()
	case s.item.Void() == core.VoidReturns:
		r.effects |= stale
		s.Yield(&r.result)
	case cutShort || s.e.Phase() >= Draining:
		s.e.Lock.Lock()
		s.e.Dispatcher.Halt() // or the next message of its key could overtake it
		s.e.Lock.Unlock()
		s.Yield(&r.result)
	case handover || !s.fromPlugin():
		s.Yield(&r.result)
	default: // the source may yet confirm that this replica owns the message
		s.requeue(0)
	}
}

// unsent returns the indexes of the publishes that failed. outage means that all of them were
// still waiting for an outage to end.
func (d *sends) unsent() (failed []int, outage bool) {
	s := d.s
	d.mu.Lock()
	outage = d.stopped
	d.mu.Unlock()
	for i := range d.all {
		one := &d.all[i]
		if one.Resent() { // a lost in-process transport may still be reading
			s.item.PinFrame()
		}
		if !one.answered || one.confirmed() {
			continue
		}
		maybeSent := one.receipt.Status != frame.ReceiptRefused
		if maybeSent && one.receipt.ID == 0 { // not the plugin's own receipt, so it may still be reading
			s.item.PinFrame()
		}
		if maybeSent && s.assumesSent() {
			s.e.log.unconfirmed.Warn("publish was neither confirmed nor refused; counted as sent",
				"generation", s.run.generation, "delivery", s.run.id, "attempt", s.Delivery.Number,
				"destination", s.run.result.Publishes[i].To.String(), "error", errtext.Fault(one.receipt.Fault))
			continue
		}
		failed = append(failed, i)
		outage = outage && one.Fixed && one.window.Blame(one.receipt) != publish.BlameMessage
	}
	return failed, outage
}

// failedResult returns the result that replaces the handler's because publish i has failed.
func (d *sends) failedResult(i int) HandlerResult {
	s, one := d.s, &d.all[i]
	p := &s.run.result.Publishes[i]
	failure := &PublishError{
		To: p.To, Purpose: p.Purpose, Type: p.Type, MaybeSent: one.receipt.Status != frame.ReceiptRefused || one.Resent(),
		Fault: one.receipt.Fault, Down: one.window != nil && one.window.Down(one.receipt),
	}
	s.run.effects &^= renewed
	switch {
	case s.run.result.Failed != nil:
		return s.run.result.Failed(&s.Delivery, failure)
	case p.Purpose == uint8(transportpb.Purpose_PURPOSE_REPLY):
		return HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseReplyFailed}, Err: failure}
	}
	return HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: failure}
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
