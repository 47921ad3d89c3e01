// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// finishedBytes is the size of a Finished, for the retry quota.
const finishedBytes = 512

// finish ends a plan: it sends the final verdict and counts the delivery.
func (s *Settlement) finish() (reusable bool) {
	e, r := s.e, &s.run
	if e.o.Observe != nil && r.effects.has(planned) {
		e.o.Observe(&s.decision.Case, &s.decision.plan, r.trace)
	}
	if r.reserved > 0 {
		e.o.Copies.Unreserve(e.Sender, r.reserved)
	}
	s.returnTicket()
	summary := s.summary()
	e.Lock.Lock()
	switch {
	case s.item == nil:
	case r.final.Kind != core.VerdictUnspecified:
		if !s.item.Settle(r.final) {
			r.effects |= stale
		}
	case r.effects.has(interrupted) && !r.effects.has(yielded):
		s.item.GiveBack()
	}
	result, isLost := r.classify(&s.decision, s.item != nil && s.item.Returns())
	if s.item != nil && s.item.Leaving() && r.effects.has(interrupted|stale|released) {
		s.item.LeaveToNextOwner()
		e.Dispatcher.Sweep(nil)
	}
	s.recycleItem()
	e.tally.add(result, isLost)
	if isLost && r.effects.has(interrupted) {
		e.abandoned.Lost++
	}
	if summary != nil { // while s is active, so that shutdown waits for the call
		e.report(summary, result, isLost)
	}
	e.deactivate(s)
	e.Lock.Unlock()
	return s.reset()
}

// handOver ends a plan at its delayed publish. The original is settled by now, and the
// scheduler takes the copy.
func (s *Settlement) handOver() (reusable bool) {
	e, r, record := s.e, &s.run, s.run.copy
	if s.offloaded() {
		r.effects |= republished
		return s.finish()
	}
	record.ResendUnknown = r.step.Again
	if record.ID == "" {
		record.Due = time.Now().Add(r.step.Delay)
	}
	summary, observe, extra := s.summary(), s.observer(), 0
	if summary != nil {
		d, h := &summary.Delivery, &summary.Handler
		extra = finishedBytes + frame.Weight(&d.Message) + len(d.Scope) + len(d.Identity) + len(d.Position) + len(h.Stack) + len(h.Thrown)
	}
	record.Done = func(o copies.Outcome) {
		observe(o)
		e.onRetryDone(summary, o)
	}
	s.returnTicket()
	e.Lock.Lock()
	s.recycleItem()
	e.tally.waiting++
	e.Lock.Unlock()
	e.o.Copies.Schedule(record, r.reserved, extra)
	e.Lock.Lock()
	e.deactivate(s) // only now, so that shutdown finds the copy in one place or the other
	e.Lock.Unlock()
	return s.reset()
}

// onRetryDone counts a delivery whose copy has left the scheduler.
func (e *Executor) onRetryDone(summary *Finished, o copies.Outcome) {
	result, isLost := ResultDropped, true
	if o.Published() {
		result, isLost = ResultRetried, o.Unrouted
	} else if o.Kept {
		result, isLost = ResultParked, false
	}
	e.Lock.Lock()
	e.tally.waiting--
	e.tally.add(result, isLost)
	e.notifyIfIdle()
	if summary != nil {
		e.report(summary, result, isLost)
	}
	e.Lock.Unlock()
}

// observer returns a function that completes the trace of a handed-over plan with the
// steps planned for the scheduler's outcome. Tests compare those with what it did.
func (s *Settlement) observer() func(copies.Outcome) {
	observe := s.e.o.Observe
	if observe == nil {
		return func(copies.Outcome) {}
	}
	d, r := s.decision, s.run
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

// returnTicket lets the journal forget the row that this delivery was published from.
func (s *Settlement) returnTicket() {
	if s.ticket != nil {
		done := s.run.conclusive(&s.decision) && !s.run.effects.has(lost)
		leftToBroker := s.run.effects.has(released) && s.ticket.Redelivers()
		s.e.o.Copies.Return(s.ticket, done || leftToBroker)
	}
}

// summary returns the start of the argument for Options.Finished, or nil if that is unset.
func (s *Settlement) summary() *Finished {
	if s.e.o.Finished == nil || s.run.effects.has(diverted) {
		return nil
	}
	s.dropBorrowed()
	return &Finished{Delivery: s.Delivery, Handler: s.run.result, Over: !core.Admit(&s.e.o.Policy, &s.decision.Case)}
}

// report calls Options.Finished. It releases the caller's lock meanwhile.
func (e *Executor) report(f *Finished, result Result, isLost bool) {
	e.tally.reporting++
	e.Lock.Unlock()
	f.Result, f.Lost, f.Took = result, isLost, time.Since(f.Delivery.Received)
	e.o.Finished(f)
	e.Lock.Lock()
	e.tally.reporting--
}

// Reporting reports whether a counted delivery is still on its way to Options.Finished.
// The caller holds the lock.
func (e *Executor) Reporting() bool { return e.tally.reporting > 0 }

// dropBorrowed clears everything that points into the frame.
func (s *Settlement) dropBorrowed() {
	if !s.run.effects.has(cloned) {
		s.Delivery.dropData()
	}
	s.run.result.Publishes, s.run.result.Failed = nil, nil
}

// reset makes s unused. A detached settlement goes to the pool; any other stays with
// its worker.
func (s *Settlement) reset() (reusable bool) {
	s.Delivery, s.run, s.ticket = Delivery{}, run{}, nil
	if !s.detached {
		return true
	}
	s.detached = false
	s.e.Put(s)
	return false
}
