// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// complete applies the handler's result if all its publishes are confirmed, and otherwise handles their failure.
func (d *sends) complete() {
	s, r := d.s, &d.s.run
	unsent, outage := d.unsent()
	switch {
	case len(unsent) > 0 && s.admission == passing: // the message bypassed its key's running message, so it cannot be retried here
		ending{s}.yield()
	case len(unsent) > 0:
		d.fail(unsent, outage)
	case s.needsNoPlan(&r.result) && r.purpose != renewing:
		s.ack()
		s.reset()
	default:
		s.execute()
	}
}

// fail handles the publishes that were not confirmed. outage means that all of them were still
// waiting for an outage to end.
func (d *sends) fail(unsent []int, outage bool) {
	s, r := d.s, &d.s.run
	first := &d.all[unsent[0]]
	// Once the broker has taken the message back, an outage does not count as a failure for any kind of publish.
	takenBack := s.item.Void() == core.VoidReturns && first.window != nil && first.window.Blame(first.receipt) != publish.BlameMessage
	overQuota := !outage && d.overQuota(unsent)
	if !outage && !overQuota && !takenBack {
		s.noteLastAttempt(true)
	}
	s.e.Lock.Lock()
	state, handover := d.state, s.item.Leaving()
	s.e.Lock.Unlock()
	cutShort := s.item.Void() == core.VoidLive && s.item.Returns() && first.cutShort(s.e.Phase())
	switch {
	case cutShort, takenBack, (outage || overQuota) && (s.leaving() || state == sendsReassigned):
		if state != sendsTransferring {
			s.decision.outage = noPublishOutage
		}
		s.decision.fate = d.fateOf(fate.Case{Blame: fate.BlameDependency, Leaving: true})
	case overQuota:
		s.decision.outage = s.quotaOutage(first.to)
		s.decision.fate = d.fateOf(s.decision.outage.describe(fate.Case{}))
	case !outage || state != sendsTransferring:
		s.decision.fate = fate.Fate{}
	}
	switch s.decision.fate.Action {
	case fate.WaitInJournal, fate.WaitInQueue:
		d.transfer(unsent)
	case fate.WaitAtSource:
		r.result = d.failedResult(unsent[0])
		d.leaveToSource(cutShort || s.e.Phase() >= Draining, handover)
	default:
		r.result = d.failedResult(unsent[0])
		s.decision.fate, _ = s.fateOfResult(&r.result, false)
		s.execute()
	}
}

// transfer sends the delivery to wait elsewhere, with the given publishes. If one is in flight, the entry is stored
// claimed. It is not if another was withheld, because that would then overtake the stored ones.
func (d *sends) transfer(unsent []int) {
	r, publishes := &d.s.run, make([]Publish, len(unsent))
	inFlight := false
	for n, i := range unsent {
		publishes[n] = r.result.Publishes[i]
		publishes[n].Tries = d.all[i].window.Tries(&d.all[i].Item)
		inFlight = inFlight || publishes[n].Tries.Flight != 0
	}
	r.keepsClaim = (inFlight || d.keepsTurn) && d.behind.Load() == nil
	transfer{d.s}.start(publishes)
}

// overQuota reports whether full quotas have refused all the given publishes, and the journal can keep them. Unlike
// a missing or forbidden topic, a full one exists, so it is worth waiting for even if the message chose it.
func (d *sends) overQuota(unsent []int) bool {
	return d.inOutage.Refuge == fate.WaitInJournal && !slices.ContainsFunc(unsent, func(i int) bool {
		one := &d.all[i]
		return !one.transferable || one.receipt.Fault == nil || one.receipt.Fault.Code != core.FaultExhausted
	})
}

// leaveToSource ends a delivery without a verdict, because of a shutdown, a handover or unconfirmed
// ownership of its key.
func (d *sends) leaveToSource(shutdown, handover bool) {
	switch s := d.s; {
	case s.item.Void() == core.VoidReturns:
	case shutdown:
		s.e.halt() // stop the workers, or the key's next message could overtake this one
	case !handover && s.fromPlugin(): // the source may yet confirm that this replica owns the message
		ending{s}.requeue(0)
		return
	}
	ending{d.s}.yield()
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
		if one.Resent() { // a crashed in-process transport may still be reading the frame
			s.item.PinFrame()
		}
		if !one.answered || one.confirmed() {
			continue
		}
		maybeSent := one.receipt.Status != frame.ReceiptRefused
		if maybeSent && one.receipt.ID == 0 { // the receipt is not from the plugin, which may still be reading the frame
			s.item.PinFrame()
		}
		if maybeSent && d.assumesSent() {
			s.e.log.unconfirmed.Warn("publish was neither confirmed nor refused; counted as sent",
				"generation", s.run.generation, "delivery", s.run.id, "attempt", s.Delivery.Number,
				"destination", one.to.String(), "error", errtext.Fault(one.receipt.Fault))
			continue
		}
		failed = append(failed, i)
		outage = outage && one.blameless()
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
	s.run.purpose = settling
	switch {
	case s.run.result.Failed != nil:
		return s.run.result.Failed(&s.Delivery, failure)
	case p.Purpose == uint8(transportpb.Purpose_PURPOSE_REPLY):
		return HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseReplyFailed}, Err: failure}
	}
	return HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CauseError}, Err: failure}
}

// blameless reports whether an interrupted publish failed only because of an outage, and so may wait elsewhere.
func (one *send) blameless() bool {
	if !one.transferable || publish.Suspect(one.window.Tries(&one.Item)) {
		return false
	}
	blame := one.window.Blame(one.receipt)
	fromHost := one.receipt.ID == 0
	return blame == publish.BlameConnection || blame == publish.BlameDestination && (one.Fixed || fromHost)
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
