// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// finishedBytes is the size of a Finished, for the retry quota.
const finishedBytes = 512

// ending ends a settlement: it counts and reports the delivery, and releases its resources. The methods finish,
// yield, scheduleCopy, redeliver and requeue each do all that, and report whether the settlement can be reused.
type ending struct{ s *Settlement }

// finish ends a plan with its final verdict.
func (x ending) finish() (reusable bool) {
	s, e, r := x.s, x.s.e, &x.s.run
	if e.o.Observe != nil && r.planned {
		e.o.Observe(&s.decision.Case, &s.decision.plan, r.trace)
	}
	if r.reserved > 0 {
		e.o.Copies.Unreserve(e.Sender, r.reserved)
	}
	x.returnTicket()
	summary := x.summary()
	e.Lock.Lock()
	switch {
	case s.item == nil:
	case r.final.Kind != core.VerdictUnspecified:
		if !s.item.Settle(r.final) {
			r.interrupt(stale)
		}
	case r.interruption == cutOff:
		s.item.GiveBack()
	}
	result, isLost := r.classify(&s.decision, s.item != nil && s.item.Returns())
	if s.item != nil && (r.interruption != uninterrupted || r.verdict == core.ActRelease || r.final.Kind == core.VerdictRelease) {
		e.noteHandBack(s.item, s.deliveries)
		if s.item.Leaving() {
			s.item.LeaveToNextOwner()
			e.Dispatcher.Sweep(nil)
		}
	}
	s.recycleItem()
	e.tally.add(result, isLost)
	if s.moved && result == ResultRetried {
		e.tally.moved++
	}
	if result == ResultRetried && (s.moved || r.onlyWaits()) {
		e.tally.waited++
	}
	if isLost && r.interruption.byHost() {
		e.abandoned.Lost++
	}
	if summary != nil { // report before deactivating s, so that shutdown waits for the callback
		e.report(summary, result, isLost)
	}
	e.deactivate(s)
	e.Lock.Unlock()
	return s.reset()
}

// yield leaves the delivery to its source. It sends no verdict, so no attempt is counted.
func (x ending) yield() (reusable bool) {
	if x.s.item.Void() == core.VoidReturns {
		x.s.run.interrupt(stale)
	} else {
		x.s.run.interrupt(yielded)
	}
	return x.finish()
}

// scheduleCopy ends a plan by passing its delayed copy to the scheduler. The original is already settled.
func (x ending) scheduleCopy() (reusable bool) {
	s, e, r := x.s, x.s.e, &x.s.run
	if s.offloaded() {
		r.noteCopy(copyRetried)
		return x.finish()
	}
	record := r.copy
	record.ResendUnknown = r.step.Again
	if record.ID == "" {
		record.Due = time.Now().Add(r.step.Delay)
	}
	summary, observe, extra := x.summary(), x.observer(), 0
	if summary != nil {
		d, h := &summary.Delivery, &summary.Handler
		extra = finishedBytes + frame.Weight(&d.Message) + len(d.Scope) + len(d.Identity) + len(d.Position) + len(h.Stack) + len(h.Thrown)
	}
	record.Done = func(o copies.Outcome) {
		observe(o)
		e.onRetryDone(summary, o)
	}
	x.returnTicket()
	e.Lock.Lock()
	s.recycleItem()
	e.tally.waiting++
	e.Lock.Unlock()
	e.o.Copies.Schedule(record, r.reserved, extra)
	e.Lock.Lock()
	e.deactivate(s) // deactivate only after Schedule, so that shutdown never misses the copy
	e.Lock.Unlock()
	return s.reset()
}

// redeliver ends an attempt whose message stays unacked, and returns the message to the dispatcher.
// The next attempt counts as a separate delivery.
func (x ending) redeliver() (reusable bool) {
	s, e, r := x.s, x.s.e, &x.s.run
	if e.Phase() != Running && !s.item.Returns() && !e.rules.Limited() {
		// Shutdown waits for a message that the broker cannot redeliver, so unlimited retries must end here.
		r.record(core.ResultCut, e.o.Observe != nil)
		e.Lock.Lock()
		e.abandoned.Settlements++
		e.Lock.Unlock()
		return x.finish()
	}
	r.record(core.ResultDone, e.o.Observe != nil)
	if e.o.Observe != nil {
		e.o.Observe(&s.decision.Case, &s.decision.plan, r.trace)
	}
	return x.requeue(r.step.Delay)
}

// requeue gives the delivery back to the dispatcher, to run again after a delay.
func (x ending) requeue(delay time.Duration) (reusable bool) {
	s, e := x.s, x.s.e
	keyErr, summary := s.Delivery.KeyErr, x.summary()
	e.Lock.Lock()
	item := s.item
	s.item = nil
	item.Redeliver()
	e.tally.add(ResultRetried, false)
	if s.run.onlyWaits() {
		e.tally.waited++
	}
	if summary != nil {
		e.report(summary, ResultRetried, false)
	}
	e.Dispatcher.Redeliver(s, item, delay, keyErr)
	s.OwnsKey = false
	e.deactivate(s)
	e.Lock.Unlock()
	return s.reset()
}

// observer returns a function that calls Options.Observe once the scheduler is done with the copy. It adds
// the steps that the plan prescribes for the outcome, which tests compare with the scheduler's actions.
func (x ending) observer() func(copies.Outcome) {
	observe := x.s.e.o.Observe
	if observe == nil {
		return func(copies.Outcome) {}
	}
	d, r := x.s.decision, x.s.run
	return func(o copies.Outcome) {
		r.cursor = r.cursor.On(&d.plan)
		r.recordResends(o.Resent, true)
		for result, more := o.Result, true; more; result = core.ResultDone {
			r.record(result, true)
			r.step, more = r.cursor.Next(result)
		}
		observe(&d.Case, &d.plan, r.trace)
	}
}

// returnTicket tells the scheduler that a copy from the journal was settled, so that its row can be deleted.
func (x ending) returnTicket() {
	s, r := x.s, &x.s.run
	if s.ticket != nil {
		done := r.conclusive(&s.decision) && r.copied != copyLost
		leftToBroker := r.verdict == core.ActRelease && s.ticket.Redelivers()
		s.e.o.Copies.Return(s.ticket, done || leftToBroker)
	}
}

// summary returns the partly filled argument for Options.Finished, or nil if that is not to be called.
func (x ending) summary() *Finished {
	s := x.s
	if s.e.o.Finished == nil || s.run.purpose == diverting || s.admission == passing {
		return nil
	}
	s.dropBorrowed()
	return &Finished{Delivery: s.Delivery, Handler: s.run.result, Over: s.admission == overLimit}
}
