// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Settlement takes one delivery from its handler to the end of its plan:
//
//  1. Begin gives it an item, and Open prepares the Delivery.
//  2. The caller runs the handler.
//  3. Decide returns the message's fate.
//  4. Settle carries that out. If the message waits unacked instead, the caller calls Suspend.
//
// One goroutine owns it at a time. Others may only end its wait, with the lock held.
type Settlement struct {
	attempt
	// Probe, if not 0, is passed to Executor.OnResult.
	Probe uint64
	// If OwnsKey is set, the settlement passes Key to Dispatcher.ReleaseKey once the next delivery
	// of that key may start.
	OwnsKey bool

	moved    bool // the settlement began during a move between brokers
	index    int  // the settlement's position in Executor.active
	decision decision
	run      run
	waiter   waiter
}

var plainAck = core.Outcome{Kind: core.OutcomeAck}

// Begin assigns an item to an unused settlement. The caller holds the lock.
func (s *Settlement) Begin(item *stream.Item) {
	item.Begin()
	s.item, s.caps = item, item.Caps
	s.cancel, s.corrected, s.SnoozeTime = nil, false, 0
	s.moved = s.e.tally.moving
	s.index = len(s.e.active)
	s.e.active = append(s.e.active, s)
}

// Open fills in Delivery. It returns false if the handler must not run, because the broker's count
// is over the attempt limit or the handler has already succeeded. The caller then passes an empty
// result to Decide.
func (s *Settlement) Open() bool {
	if s.decision.profile != s.caps {
		s.decision.setProfile(s.e, s.caps)
	}
	s.read()
	s.count(&s.decision.Case)
	switch {
	case s.item.Handled():
		s.admission = handled
	case !core.Admit(&s.e.o.Policy, &s.decision.Case):
		s.admission = overLimit
	default:
		s.admission = admitted
	}
	return s.admission == admitted
}

// Decide returns whether the message is retried, waits or is given up, for Settle to carry out. It fills in r if
// no handler has run. probe means that the delivery tests an open circuit, and stays unacked if it fails.
func (s *Settlement) Decide(r *HandlerResult, probe bool) fate.Fate {
	d := &s.decision
	switch {
	case s.admission == withdrawn, s.admission == handled && s.takenOver():
		d.fate = fate.Fate{Action: fate.WaitAtSource}
		return d.fate
	case s.admission == handled:
		*r = s.e.storedResult(s.item)
	case s.admission == crashing:
		*r = HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeDeadLetter}, Err: errCrashes}
	case r.succeeded():
		d.fate = fate.Fate{}
		return d.fate
	}
	d.fate, d.outage = s.fateOfResult(r, probe)
	kept := d.fate.Action == fate.WaitInJournal || d.fate.Action == fate.WaitAtSource
	if s.e.Phase() >= Cancelled && s.admission != overLimit && !r.succeeded() && !kept {
		// The handler probably failed because shutdown cancelled it, so discard its result.
		*r, d.fate = HandlerResult{}, fate.Fate{}
		s.e.noteCancelled(s.item)
	}
	return d.fate
}

// Postpone replaces the result of Decide, and r, with a wait for an outage. Call it if an outage prevents
// work that must come first, such as recording in the inbox that the message was given up.
func (s *Settlement) Postpone(r *HandlerResult, cause error) fate.Fate {
	*r = HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetryAfter}, Err: cause, Snooze: true, Outage: true}
	s.decision.fate, s.decision.outage = s.fateOfResult(r, false)
	return s.decision.fate
}

// Settle carries out the result of Decide as far as it can without waiting. It reports whether s is
// unused again. If not, s has left the worker and the caller must not touch it.
func (s *Settlement) Settle(r *HandlerResult) (reusable bool) {
	s.mark.Delete()
	waits, live := s.decision.fate.Action.Waits(), s.item.Void() == core.VoidLive
	switch {
	case waits && r.Snooze && !r.Outage && !live: // note the attempt, because every run may exceed the ack timeout
		s.noteLastAttempt(false)
	case !waits && (len(r.Publishes) == 0 || !live): // if there are publishes, their receipts decide whether the attempt has failed
		s.noteLastAttempt(!r.succeeded())
	}
	if len(r.Publishes) == 0 && s.needsNoPlan(r) {
		s.ack()
		return true
	}
	s.run.begin(s.item, r)
	switch {
	case waits:
		if r.asksForRetry() { // report the failure now, or a successful republish would count as the handler's success
			s.Report(&s.run.result)
		}
		return transfer{s}.start(nil)
	case len(r.Publishes) > 0:
		sendAll(s)
		return false
	}
	return s.execute()
}

// Divert stores a delivery without running its handler: at shutdown, during a move, or because its key is blocked.
// Without a journal, it republishes the message to its queue. due may be zero. The result is that of Settle.
func (s *Settlement) Divert(due time.Time) (reusable bool) {
	s.Open()
	s.run.begin(s.item, &HandlerResult{})
	if !s.e.rules.Journal {
		// The handler has not run, so ignore the broker's count, which could be over the attempt limit.
		s.admission, s.decision.Attempt = passing, core.Attempt{Native: 1}
		transfer{s}.renew()
		return false
	}
	past := &stream.Past{Due: due}
	switch {
	case s.caps.Counts == core.CountNone:
		past.Attempts = s.Delivery.Attempt.Copies
	case !s.e.rules.LocalRetries: // earlier attempts were retried through the source, which counted them
		past.Attempts = max(s.Delivery.Number, 1) - 1
	}
	past.History = stored.QueuedHistory(past.Attempts, convert.LastError(s.item.Delivery().LastError))
	return transfer{s}.store(past)
}

// Report passes a result to Executor.OnResult. Callers of Settle need not call it.
func (s *Settlement) Report(r *HandlerResult) {
	probe := s.Probe
	if s.e.OnResult != nil && s.admission != passing {
		s.Probe = 0
		s.e.OnResult(probe, r)
	}
}

// Suspend undoes Begin. The caller takes the item back and may reuse s. The caller holds the lock.
func (s *Settlement) Suspend() {
	s.mark.DeleteLater()
	s.item, s.ticket, s.Delivery = nil, nil, Delivery{}
	s.e.deactivate(s)
}

// Identify returns a function that computes the ID of the message that a handler is running, and
// that needs no lock. It returns nil if the handler has returned. The caller holds the lock.
func (s *Settlement) Identify() func() string {
	if s.item == nil || s.waiter.detached {
		return nil
	}
	var stored string
	if s.replayed() {
		stored = s.item.Local.MessageID
	}
	m := s.item.Delivery().Message
	s.item.PinFrame()
	return func() string { return cmp.Or(stored, m.ID()) }
}

func (s *Settlement) needsNoPlan(r *HandlerResult) bool {
	return s.decision.fastAck != core.VerdictUnspecified && r.Outcome == plainAck && r.Err == nil &&
		s.ticket == nil && s.item.Void() == core.VoidLive
}

// ack is the fast path: it does what the plan of a success would, without making one.
func (s *Settlement) ack() {
	e, result := s.e, ResultAcked
	e.history.returns.forget(s.Delivery.Identity)
	if s.decision.fastAck == core.VerdictRelease {
		e.log.noAcks[core.OutcomeAck].Count()
	}
	e.Lock.Lock()
	if !s.item.Settle(frame.VerdictRun{Kind: s.decision.fastAck}) {
		result = ResultStale
	}
	s.recycleItem()
	e.tally.add(result, false)
	e.deactivate(s)
	e.Lock.Unlock()
	s.Delivery = Delivery{}
}

// execute makes the plan for the run's result, and starts it. It reports whether s can be reused.
func (s *Settlement) execute() bool {
	s.Report(&s.run.result)
	planner{&s.attempt, &s.decision, &s.run}.plan()
	return s.advance(core.ResultDone)
}

// resume continues the plan after a wait.
func (s *Settlement) resume(r core.Result) {
	s.run.record(r, s.e.o.Observe != nil)
	s.advance(r)
}

// advance runs steps until the plan ends or a step waits. A waiting step calls resume
// later, so nothing may touch s after starting one.
func (s *Settlement) advance(r core.Result) (reusable bool) {
	for {
		step, ok := s.run.cursor.Next(r)
		if !ok {
			return ending{s}.finish()
		}
		s.run.step, r = step, core.ResultDone
		var waits bool
		switch step.Do {
		case core.ActLog:
			s.e.log.step(&s.Delivery, &s.decision, &s.run)
		case core.ActAck, core.ActRequeue, core.ActReject, core.ActRelease:
			waits = sendVerdict(s)
		case core.ActHold:
			waits = startDelay(s)
		case core.ActPublish, core.ActKeep:
			waits = publishCopy(s)
		case core.ActStore, core.ActPark, core.ActForget:
			waits = writeJournal(s)
		case core.ActRedeliver:
			return ending{s}.redeliver()
		case core.ActPublishLater:
			return ending{s}.scheduleCopy()
		case core.ActStop:
			// The key's next message must not overtake this one, and a handover cannot commit past it.
			if s.OwnsKey || s.caps.Unsettled == core.UnsettledOnRebalance {
				s.e.halt()
			}
			s.e.fail(s.run.result.Err)
		}
		if waits {
			return false
		}
		s.run.record(r, s.e.o.Observe != nil)
	}
}

// offloaded reports whether the copy is saved in a store that will publish it later.
func (s *Settlement) offloaded() bool { return s.run.saved && s.e.o.Copies.Offloads() }

// dropBorrowed clears everything that points into the frame.
func (s *Settlement) dropBorrowed() {
	if !s.run.cloned {
		s.Delivery.dropData()
	}
	s.run.result.Publishes, s.run.result.Failed = nil, nil
}

// reset makes s unused. A detached settlement goes to the pool; any other stays with
// its worker.
func (s *Settlement) reset() (reusable bool) {
	s.Delivery, s.run, s.ticket = Delivery{}, run{}, nil
	if !s.waiter.detached {
		return true
	}
	s.waiter.detached = false
	s.e.Put(s)
	return false
}
