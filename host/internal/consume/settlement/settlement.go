// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// This file follows a delivery from start to end. Settlement runs the steps of its plan, run records their results,
// and ending counts the delivery and releases it.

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

	moved    bool   // the settlement began during a move between brokers
	number   uint64 // orders the settlements by when they began
	index    int    // the settlement's position in Executor.active
	decision decision
	run      run
	waiter   waiter
}

var plainAck = core.Outcome{Kind: core.OutcomeAck}

var errNoCause = errors.New("the handler asked for it")

// Begin assigns an item to an unused settlement. The caller holds the lock.
func (s *Settlement) Begin(item *stream.Item) {
	item.Begin()
	s.item, s.caps = item, item.Caps
	s.cancel, s.corrected, s.SnoozeTime = nil, false, 0
	s.moved = s.e.tally.moving
	s.e.begun++
	s.number, s.index = s.e.begun, len(s.e.active)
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
	case !fate.Admit(&s.e.o.Policy, &s.decision.Case):
		s.admission = overLimit
	default:
		s.admission = admitted
	}
	return s.admission == admitted
}

// Decide returns whether the message is retried, waits or is given up, for Settle to carry out. It fills in r if
// no handler has run. probe means that the delivery tests an open circuit, and stays unacked if it fails.
func (s *Settlement) Decide(r *HandlerResult, probe bool) fate.Fate {
	if (!r.succeeded() || len(r.Publishes) > 0) && !s.item.Returns() {
		s.endRun()
	}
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
		if s.needsStoring() { // a message that does not return has come too early for RequeueRunning
			d.fate, d.outage = fate.Fate{Action: fate.WaitInJournal}, noPublishOutage
		}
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
	waits, live := s.decision.fate.Action.Waits(), s.item.Void() == fate.VoidLive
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
	case r.Outcome.Kind == core.OutcomeFailFast && s.e.o.DropsOverflow && (s.needsStoring() || s.item.Spooled()):
		s.Report(&s.run.result)
		s.e.halt()
		s.e.fail(cmp.Or(r.Err, errNoCause))
		return transfer{s}.store(s.unfinishedPast(true))
	case len(r.Publishes) > 0:
		sendAll(s)
		return false
	}
	return s.execute()
}

// Divert stores a delivery without running its handler: to rescue it, during a move, or because its key is blocked.
// Without a journal, it republishes the message to its queue. due may be zero. The result is that of Settle.
func (s *Settlement) Divert(due time.Time) (reusable bool) {
	s.Open()
	s.run.begin(s.item, &HandlerResult{})
	if !s.e.rules.Journal {
		// The handler has not run, so ignore the broker's count, which could be over the attempt limit.
		s.admission, s.decision.Attempt = passing, fate.Attempt{Native: 1}
		transfer{s}.renew()
		return false
	}
	past := s.unfinishedPast(s.item.Started)
	if !due.IsZero() {
		past.Due, past.Awaits, past.Backlog = due, core.Destination{}, false
	}
	return transfer{s}.store(past)
}

// needsStoring reports whether a started message must go to the journal when the host stops without finishing it.
// Its source would either lose it, or redeliver it after the later messages that are in the spool.
func (s *Settlement) needsStoring() bool {
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	overtaken := s.fromPlugin() && s.item.Void() == fate.VoidLive && s.item.OrderKey == "" && !s.item.Received.After(s.e.lastPiled)
	return s.e.CanStore() && (overtaken || !s.item.Returns())
}

// unfinishedPast returns what the journal must keep with a message that has not failed here, and should run
// before newer ones. If it has started, it also goes before those that were stored while it ran.
func (s *Settlement) unfinishedPast(started bool) *stream.Past {
	past := &stream.Past{Backlog: started && s.e.o.DropsOverflow || !s.item.Returns() && s.e.Phase() != Running}
	switch {
	case started:
		past.Due = s.item.Received
	case s.e.Spools() && s.item.OrderKey == "":
		past.Awaits, past.Backlog = stored.Spool(), true
	}
	switch {
	case s.caps.Counts == core.CountNone:
		past.Attempts = s.Delivery.Attempt.Copies
	case !s.e.rules.LocalRetries: // earlier attempts were retried through the source, which counted them
		past.Attempts = max(s.Delivery.Number, 1) - 1
	}
	past.History = stored.QueuedHistory(past.Attempts, convert.LastError(s.item.Delivery().LastError))
	return past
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
		s.ticket == nil && s.item.Void() == fate.VoidLive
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
	return s.advance(fate.ResultDone)
}

// resume continues the plan after a wait.
func (s *Settlement) resume(r fate.Result) {
	s.run.record(r, s.e.o.Observe != nil)
	s.advance(r)
}

// advance runs steps until the plan ends or a step waits. A waiting step calls resume
// later, so nothing may touch s after starting one.
func (s *Settlement) advance(r fate.Result) (reusable bool) {
	for {
		step, ok := s.run.cursor.Next(r)
		if !ok {
			return ending{s}.finish()
		}
		s.run.step, r = step, fate.ResultDone
		var waits bool
		switch step.Do {
		case fate.ActLog:
			s.e.log.step(&s.Delivery, &s.decision, &s.run)
		case fate.ActAck, fate.ActRequeue, fate.ActReject, fate.ActRelease:
			waits = sendVerdict(s)
		case fate.ActHold:
			waits = startDelay(s)
		case fate.ActPublish, fate.ActKeep:
			waits = publishCopy(s)
		case fate.ActStore, fate.ActPark, fate.ActForget:
			waits = writeJournal(s)
		case fate.ActRedeliver:
			return ending{s}.redeliver()
		case fate.ActPublishLater:
			return ending{s}.scheduleCopy()
		case fate.ActStop:
			s.stopHost()
		}
		if waits {
			return false
		}
		s.run.record(r, s.e.o.Observe != nil)
	}
}

// stopHost shuts down the host, because the message has failed fast or has no place for its dead letter.
func (s *Settlement) stopHost() {
	if s.decision.Outcome.Kind != core.OutcomeFailFast {
		s.e.haltAfter(s.run.id)
		cause := cmp.Or(s.run.result.Err, errNoCause)
		s.e.fail(fmt.Errorf("gave up on %s, and stopped there: %w", cmp.Or(s.origin(), "a message"), cause))
		return
	}
	// The key's next message must not overtake this one, and a handover cannot commit past it.
	if s.OwnsKey || s.caps.Unsettled == core.UnsettledOnRebalance {
		s.e.halt()
	}
	s.e.fail(cmp.Or(s.run.result.Err, errNoCause))
}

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

// run is the progress of one plan.
type run struct {
	result         HandlerResult
	generation, id uint64 // the delivery's plugin generation and ID, for the log
	routeErr       error  // why Options.RetryFunc gave no destination
	purpose        purpose
	keepsClaim     bool // the message's new journal entry must be claimed; see stream.Past.Claim
	cloned         bool // the Delivery no longer points into the frame

	planned      bool
	cursor       fate.Cursor
	step         fate.Step
	verdict      fate.Act // the verdict that succeeded, or fate.ActNone
	interruption interruption
	fault        *core.Fault      // the fault of the last publish, verdict or journal write
	final        frame.VerdictRun // the last verdict, which is sent without waiting for its result
	trace        []fate.Done      // the executed steps, recorded only for Options.Observe

	copy     *copies.Record
	copied   copyState
	saved    bool  // the journal has the copy or local retry
	unrouted bool  // the copy went to a destination without readers
	reserved int64 // bytes reserved in the scheduler's quota
}

// purpose is the reason why a plan runs.
type purpose uint8

const (
	settling  purpose = iota // to carry out the handler's result
	diverting                // to store the message until its key is free or an outage ends, without counting an attempt
	renewing                 // to republish the message to its own queue during an outage
)

// copyState says what has become of a retry copy or dead letter. A higher state replaces a lower one.
type copyState uint8

const (
	copyUnsent copyState = iota
	copyLost             // logged as L-LOST
	copyParked           // the journal has it as unpublishable
	copyRetried
	copyDeadLettered
)

// interruption is why a plan did not reach its end. A higher value replaces a lower one.
type interruption uint8

const (
	uninterrupted interruption = iota
	cutOff                     // shutdown or a handover ended a step, so the delivery is released
	yielded                    // the delivery is left to the broker without a verdict
	stale                      // the broker took the delivery back
)

func (i interruption) byHost() bool { return i == cutOff || i == yielded }

func (r *run) begin(item *stream.Item, result *HandlerResult) {
	r.result, r.generation, r.id = *result, item.Generation(), item.ID
}

// start positions the run before the first step of its plan.
func (r *run) start(plan *fate.Plan) { r.planned, r.cursor = true, plan.Start() }

func (r *run) interrupt(i interruption) { r.interruption = max(r.interruption, i) }

func (r *run) noteCopy(state copyState) { r.copied = max(r.copied, state) }

// notePublished records that the copy of the current step was published.
func (r *run) notePublished() {
	if r.step.To == fate.TargetDead {
		r.noteCopy(copyDeadLettered)
	} else {
		r.noteCopy(copyRetried)
	}
}

func (r *run) published() bool { return r.copied >= copyRetried }

// onlyWaits reports whether a delivery that runs again has not failed. A failed attempt always has a plan.
func (r *run) onlyWaits() bool { return r.purpose != settling || !r.planned }

// record notes the result of the current step.
func (r *run) record(result fate.Result, trace bool) {
	if trace {
		r.trace = append(r.trace, fate.Done{Step: r.step, Result: result})
	}
	switch {
	case result == fate.ResultCut:
		r.interrupt(cutOff)
	case result == fate.ResultStaleReturns:
		r.interrupt(stale)
	case result == fate.ResultDone,
		result == fate.ResultStaleGone && r.step.Do != fate.ActRequeue,
		result == fate.ResultUnknown && !r.step.Again: // an unknown result that is not retried counts as sent
		r.noteSuccess()
	}
}

// recordResends records n receipts with an unknown result in the plan's cursor. The copy may then have been
// published even if the step fails.
func (r *run) recordResends(n int, trace bool) {
	for range n {
		r.record(fate.ResultUnknown, trace)
		r.cursor.Next(fate.ResultUnknown)
	}
}

func (r *run) noteSuccess() {
	switch r.step.Do {
	case fate.ActAck, fate.ActReject, fate.ActRelease, fate.ActRequeue:
		r.verdict = r.step.Do
	case fate.ActPublish:
		r.notePublished()
	case fate.ActStore:
		r.saved = true
	case fate.ActPark:
		r.noteCopy(copyParked)
	case fate.ActLog:
		if r.step.Code == fate.LogLost {
			r.noteCopy(copyLost)
		}
	}
}

// classify reports how the delivery ended and whether its message is lost. The second argument is true if the
// broker will redeliver the message.
func (r *run) classify(d *decision, returns bool) (Result, bool) {
	switch {
	case r.saved && d.route().Local, r.purpose == renewing && r.verdict != fate.ActNone:
		return ResultRetried, false
	case r.copied == copyDeadLettered, r.saved && d.route().Store:
		return ResultDeadLettered, r.unrouted
	case r.copied == copyRetried:
		return ResultRetried, r.unrouted
	case r.copied == copyParked:
		return ResultParked, false
	case r.copied == copyLost:
		return ResultDropped, true
	case r.interruption == stale, r.planned && d.Void == fate.VoidReturns:
		return ResultStale, false
	case r.interruption.byHost() && r.saved:
		return ResultParked, false
	case r.interruption.byHost() && !returns:
		return ResultDropped, true
	case r.verdict == fate.ActRequeue:
		return ResultRetried, false
	case !r.conclusive(d):
		return ResultReleased, false
	case d.plan.Notes&fate.NoteOverCap != 0:
		return ResultDropped, false
	case d.Outcome.Kind == core.OutcomeAck:
		return ResultAcked, false
	case r.verdict == fate.ActRelease && d.Source.Unsettled != core.UnsettledLost:
		return ResultReleased, false
	default:
		return ResultDropped, false
	}
}

// conclusive reports whether the plan disposed of the delivery, rather than leaving it
// to the broker.
func (r *run) conclusive(d *decision) bool {
	left := d.Outcome.Kind == core.OutcomeLeave || d.Outcome.Kind == core.OutcomeFailFast
	if r.interruption != uninterrupted || r.verdict == fate.ActRequeue || left && d.plan.Notes&fate.NoteOverCap == 0 {
		return false
	}
	return r.verdict != fate.ActNone || d.Void == fate.VoidGone
}

// rejectReason returns the one-line reason that goes with a reject.
func (r *run) rejectReason() string {
	switch {
	case r.routeErr != nil:
		return errtext.OneLine(r.routeErr.Error(), errtext.Short)
	case r.result.Err != nil:
		reason, _ := r.result.publicFailure()
		return errtext.OneLine(reason, errtext.Short)
	default:
		return r.result.Outcome.Kind.String()
	}
}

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
	if s.item != nil && (r.interruption != uninterrupted || r.verdict == fate.ActRelease || r.final.Kind == core.VerdictRelease) {
		e.noteHandBack(s.item, s.deliveries)
		if s.item.Leaving() {
			s.item.LeaveToNextOwner()
			e.Dispatcher.Sweep(nil)
		}
	}
	s.recycleItem()
	e.tally.add(result, isLost)
	if result == ResultReleased && s.caps.Unsettled == core.UnsettledLost {
		e.tally.left++
	}
	if s.moved && result == ResultRetried {
		e.tally.moved++
	}
	if result == ResultRetried && (s.moved || r.onlyWaits()) {
		e.tally.waited++
	}
	if result == ResultRetried && r.purpose == diverting && e.Phase() != Running {
		e.tally.kept++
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
	if x.s.item.Void() == fate.VoidReturns {
		x.s.run.interrupt(stale)
	} else {
		x.s.run.interrupt(yielded)
	}
	return x.finish()
}

// scheduleCopy ends a plan by passing its delayed copy to the scheduler. The original is already settled.
func (x ending) scheduleCopy() (reusable bool) {
	s, e, r := x.s, x.s.e, &x.s.run
	if r.saved { // the store publishes the copy when it is due
		r.noteCopy(copyRetried)
		return x.finish()
	}
	record := r.copy
	record.ResendUnknown = r.step.Again
	record.Due = time.Now().Add(r.step.Delay)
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
		r.record(fate.ResultCut, e.o.Observe != nil)
		e.Lock.Lock()
		e.abandoned.Settlements++
		e.Lock.Unlock()
		return x.finish()
	}
	r.record(fate.ResultDone, e.o.Observe != nil)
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
		for result, more := o.Result, true; more; result = fate.ResultDone {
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
		leftToBroker := r.verdict == fate.ActRelease && s.ticket.Redelivers()
		s.e.o.Copies.Return(s.ticket, done || leftToBroker)
	}
}

// summary returns the partly filled argument for Options.Finished, or nil if that is not to be called.
func (x ending) summary() *Finished {
	s := x.s
	onlyStored := s.run.purpose == diverting && s.run.result.Outcome.Kind != core.OutcomeFailFast
	if s.e.o.Finished == nil || onlyStored || s.admission == passing {
		return nil
	}
	s.dropBorrowed()
	return &Finished{Delivery: s.Delivery, Handler: s.run.result, Over: s.admission == overLimit}
}
