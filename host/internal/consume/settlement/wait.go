// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/internal/store/local"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// This file has the waiter, and the wait for each kind of step: a verdict, a delay, the publish of a copy, and a
// journal write. The wait for a handler's own publishes is in sends.go.

// wait is something that a detached settlement waits for. Each kind decides for itself which
// events end it. Its methods need the lock.
type wait interface {
	on(e event)
	// listPending calls add for each thing that the wait depends on, at once or after the lock is
	// released. p has the wait's ID.
	listPending(p Pending, add func(Pending))
}

// event is something that may end a wait early.
type event uint8

const (
	alarmRang   event = iota // the wait's alarm has fired
	takenBack                // the broker redelivers the message
	reassigning              // a handover or the ownership of the key may have changed
	draining                 // shutdown has reached a phase before Closed
	abandoned                // shutdown can wait no longer, so every wait must end
)

// waiter holds a settlement's current wait. Several events can race to end it. The first one to do so
// under the lock owns the settlement, and the others do nothing.
type waiter struct {
	s        *Settlement
	detached bool   // the settlement has left its worker
	current  wait   // nil between waits
	token    uint64 // identifies the current wait; never reused, so a late event cannot end a newer one
	alarm    clock.Alarm
	due      time.Time // zero if the alarm is not set
}

// await starts a wait and applies the events that came before it. due is zero unless the wait is a delay.
func (w *waiter) await(next wait, due time.Time) (token uint64) {
	e := w.s.e
	e.Lock.Lock()
	defer e.Lock.Unlock()
	w.dropFrame()
	token = w.start(next)
	if !due.IsZero() {
		w.setAlarm(due)
	}
	if w.s.item != nil {
		if !due.IsZero() {
			w.s.item.MarkWaiting()
		}
		w.Voided()
		w.notify(reassigning)
	}
	w.notifyOf(e.Phase())
	return token
}

// claim ends the wait with the given token. It returns false if that has already ended.
func (w *waiter) claim(token uint64) bool {
	w.s.e.Lock.Lock()
	defer w.s.e.Lock.Unlock()
	if w.current == nil || w.token != token {
		return false
	}
	w.end()
	return true
}

func (w *waiter) onAlarm() {
	w.s.e.Lock.Lock()
	defer w.s.e.Lock.Unlock()
	if !w.due.IsZero() && !time.Now().Before(w.due) { // otherwise the alarm belongs to an earlier wait
		w.notify(alarmRang)
	}
}

// The remaining methods of waiter need the lock.

// Voided implements stream.Watcher.
func (w *waiter) Voided() {
	if item := w.s.item; item != nil && item.Void() == fate.VoidReturns {
		w.notify(takenBack)
	}
}

// Answered implements stream.Watcher.
func (w *waiter) Answered(r fate.Result, f *core.Fault) {
	if verdict, ok := w.current.(verdictWait); ok {
		verdict.answered(r, f)
	}
}

// AssumeSettled implements stream.Watcher.
func (w *waiter) AssumeSettled() bool {
	verdict, ok := w.current.(verdictWait)
	return ok && verdict.assumeSettled()
}

func (w *waiter) notify(e event) {
	if w.current != nil {
		w.current.on(e)
	}
}

func (w *waiter) notifyOf(phase Phase) {
	switch {
	case phase == Closed:
		w.notify(abandoned)
	case phase >= Draining:
		w.notify(draining)
	}
}

// start detaches the settlement from its worker.
func (w *waiter) start(next wait) (token uint64) {
	if item := w.s.item; item != nil {
		item.Watcher = w
		item.SetRunning(false)
	}
	w.detached, w.current = true, next
	w.token++
	return w.token
}

// dropFrame frees the delivery's memory. The memory is needed only while the handler's publishes are pending.
func (w *waiter) dropFrame() {
	if s := w.s; s.item != nil {
		s.dropBorrowed()
		s.item.DropFrame()
	}
}

func (w *waiter) setAlarm(due time.Time) {
	w.due = due
	w.s.e.Clock.Set(&w.alarm, due)
}

func (w *waiter) end() {
	if !w.due.IsZero() {
		w.s.e.Clock.Unset(&w.alarm)
	}
	w.current, w.due = nil, time.Time{}
}

// endWith ends the wait, and resumes the plan with r as the result of its step.
func (w *waiter) endWith(r fate.Result) {
	w.end()
	w.s.e.Lock.After(func() { w.s.resume(r) })
}

// verdictWait waits for the plugin's answer to a verdict.
type verdictWait struct{ s *Settlement }

// sendVerdict runs a step that is a verdict. It waits only if something depends on the answer.
func sendVerdict(s *Settlement) (waits bool) {
	r := &s.run
	if s.item == nil {
		return false
	}
	v := frame.VerdictRun{Kind: core.VerdictRelease, Delay: r.step.Delay}
	switch r.step.Do {
	case fate.ActAck:
		v.Kind = core.VerdictAck
	case fate.ActRequeue:
		v.Kind = core.VerdictRequeue
		v.LastError = planner{&s.attempt, &s.decision, r}.lastError()
	case fate.ActReject:
		v.Kind, v.Reason = core.VerdictReject, r.rejectReason()
	}
	if s.e.o.Observe == nil && !r.published() && s.ticket == nil && s.decision.ignoresAnswer(&r.step) {
		r.final = v
		return false
	}
	verdictWait{s}.ask(v)
	return true
}

func (w verdictWait) ask(v frame.VerdictRun) {
	s := w.s
	s.e.Lock.Lock()
	defer s.e.Lock.Unlock()
	s.waiter.dropFrame()
	s.waiter.start(w)
	if r, sent := s.item.Ask(v); !sent {
		w.answered(r, s.run.fault)
	}
}

func (w verdictWait) resume(r fate.Result, f *core.Fault) {
	s := w.s
	s.e.Lock.Lock()
	s.recycleItem()
	s.e.Lock.Unlock()
	s.run.fault = f
	if s.run.step.Do == fate.ActKeep { // the ack belongs to the ActKeep step
		if r == fate.ResultFailed || r == fate.ResultStaleReturns {
			s.e.log.line(slog.LevelWarn, fate.LogDouble, &s.Delivery, &s.decision, &s.run)
		} else {
			s.run.verdict = fate.ActAck
		}
		r = fate.ResultDone
	}
	s.resume(r)
}

// The remaining methods of verdictWait need the lock.

func (w verdictWait) answered(r fate.Result, f *core.Fault) {
	w.s.waiter.end()
	w.s.e.Lock.After(func() { w.resume(r, f) })
}

// assumeSettled ends the wait as a success if a copy is still to follow. Assuming that the ack
// arrived then risks a duplicate, while assuming the opposite risks a loss.
func (w verdictWait) assumeSettled() bool {
	r := &w.s.run
	if r.published() || r.step.End || r.step.Do != fate.ActAck && r.step.Do != fate.ActReject {
		return false
	}
	w.answered(fate.ResultDone, nil)
	return true
}

func (w verdictWait) on(e event) {
	// An unconfirmed ack may still take effect, so try to keep the copy that replaces the message.
	if e == abandoned && (w.s.e.Phase() == Closed || !w.assumeSettled()) {
		w.s.waiter.endWith(fate.ResultCut)
	}
}

func (w verdictWait) listPending(p Pending, add func(Pending)) {
	p.For = AwaitsAnswer
	add(p)
}

// delayWait waits for a retry delay while the delivery stays unacked.
type delayWait struct{ s *Settlement }

// startDelay runs fate.ActHold.
func startDelay(s *Settlement) (waits bool) {
	s.waiter.await(delayWait{s}, time.Now().Add(s.run.step.Delay))
	return true
}

func (w delayWait) on(e event) {
	s := w.s
	switch e {
	case alarmRang:
		s.waiter.endWith(fate.ResultDone)
	case takenBack:
		s.waiter.endWith(fate.ResultStaleReturns)
	case reassigning:
		if s.item.Leaving() {
			s.waiter.endWith(fate.ResultCut)
		}
	case draining:
		w.drain()
	case abandoned:
		s.waiter.endWith(fate.ResultCut)
	}
}

// drain ends the delay at shutdown if the broker will redeliver the message, or if its copy goes to an
// in-process queue.
func (w delayWait) drain() {
	s, waiting := w.s, w.s.run.copy
	switch {
	case s.item != nil && s.item.Returns(), waiting != nil && waiting.Loopback() && !s.decision.Journal:
		s.waiter.endWith(fate.ResultCut)
	case waiting != nil && (waiting.Loopback() || waiting.Retains == core.RetainTransport && s.e.Phase() >= Cancelled):
		s.waiter.endWith(fate.ResultDone) // store or publish the copy early rather than lose it
	}
}

// listPending reports the delay only if it precedes another try to publish a dead letter.
func (w delayWait) listPending(p Pending, add func(Pending)) {
	if s := w.s; s.run.copy != nil && s.run.fault != nil && s.decision.route() == &s.decision.Dead {
		p.For, p.To, p.Fault = AwaitsDeadLetter, s.decision.Dead.To, s.run.fault
		add(p)
	}
}

// copyWait publishes a retry copy or dead letter while the original is unsettled. Only the completion of
// its task ends the wait, so other events interrupt the task.
type copyWait struct {
	s    *Settlement
	task *publish.Task
}

// publishCopy runs a fate.ActPublish or fate.ActKeep step. ActKeep retries the publish until shutdown.
func publishCopy(s *Settlement) (waits bool) {
	if s.run.saved { // the store publishes the copy
		return false
	}
	r, w := &s.run, &copyWait{s: s}
	var deadline time.Time
	if r.step.Do == fate.ActPublish {
		deadline = time.Now().Add(w.timeout())
	} else if s.fateOf(fate.Failure{Blame: fate.BlameDependency}).Refuge == fate.WaitInQueue {
		w.redirectToSource()
	}
	w.task = s.e.o.Copies.NewTask(r.copy, deadline, w.onPublished)
	w.task.Message.DeliverAfter, w.task.ResendUnknown = r.step.Delay, r.step.Again
	s.waiter.await(w, time.Time{})
	w.task.Start()
	return true
}

func (w *copyWait) timeout() time.Duration {
	s, timeout := w.s, w.s.e.o.PublishTimeout
	if ack := stream.AckTimeout(s.caps); ack > 0 {
		timeout = min(timeout, max(fate.UsableAckTimeout(ack)-time.Since(s.Delivery.Received), publish.MinTry))
	}
	if f := s.fateOf(fate.Failure{Blame: fate.BlameDestination, Handled: true}); f.Urgent && f.Refuge == fate.WaitInJournal {
		timeout = min(timeout, f.Patience) // after this time, the copy is parked in the journal
	}
	return timeout
}

// redirectToSource sends a copy that cannot be published to the subscription's own address
// instead, before the source's delivery limit discards the message.
func (w *copyWait) redirectToSource() {
	s, r := w.s, &w.s.run
	r.step.To = fate.TargetRetry
	r.copy.Endpoint, r.copy.Out.Message.Name = s.e.Sender.Endpoint, s.caps.Address
	r.copy.Out.Purpose, r.copy.Out.DedupID = uint8(transportpb.Purpose_PURPOSE_RETRY), ""
}

func (w *copyWait) onPublished(o publish.Outcome) {
	s, r := w.s, &w.s.run
	s.e.Lock.Lock()
	s.waiter.end()
	s.e.Lock.Unlock()
	if o.Fault != nil || o.Result == fate.ResultDone {
		r.fault = o.Fault
	}
	if o.Unrouted {
		r.unrouted = true
		r.copy.LogUnrouted()
	}
	r.recordResends(o.Resent, s.e.o.Observe != nil)
	switch keep := r.step.Do == fate.ActKeep; {
	case keep && o.Result == fate.ResultDone:
		r.notePublished()
		verdictWait{s}.ask(frame.VerdictRun{Kind: core.VerdictAck})
	case keep && o.Result == fate.ResultCut: // ActKeep retries until shutdown, so being cut off is not a failure
		if !s.item.Returns() {
			r.noteCopy(copyLost)
			r.copy.LogLost(r.fault)
		}
		r.final.Kind = core.VerdictRelease
		s.resume(fate.ResultDone)
	default:
		s.resume(o.Result)
	}
}

func (w *copyWait) on(e event) {
	s, endless := w.s, w.s.run.step.Do == fate.ActKeep
	switch e {
	case takenBack: // a message that the broker redelivers needs no copy
		w.interrupt(fate.ResultStaleReturns)
	case reassigning:
		if s.item.Leaving() && (endless || s.item.Overdue()) {
			w.interrupt(fate.ResultCut)
		}
	case draining:
		if endless || s.run.copy.Loopback() { // after shutdown, nothing would read an in-process queue
			w.interrupt(fate.ResultCut)
		}
	case abandoned:
		s.e.Lock.After(w.task.Abandon)
	}
}

func (w *copyWait) interrupt(r fate.Result) { w.s.e.Lock.After(func() { w.task.Interrupt(r) }) }

func (w *copyWait) listPending(p Pending, add func(Pending)) {
	d := &w.s.decision
	p.For, p.To, p.Fault = AwaitsCopy, d.route().To, w.s.run.fault
	if d.route() == &d.Dead {
		p.For = AwaitsDeadLetter
	}
	w.s.e.Lock.After(func() { // the task has a lock of its own
		p.Fault = cmp.Or(w.task.Fault(), p.Fault)
		add(p)
	})
}

// journalWait waits for the journal to write or remove a retry copy or dead letter.
type journalWait struct{ s *Settlement }

// writeJournal runs fate.ActStore, fate.ActPark or fate.ActForget.
func writeJournal(s *Settlement) (waits bool) {
	r := &s.run
	if r.step.Do == fate.ActStore {
		if done, waits := storeLocally(s); done {
			return waits
		}
	}
	switch {
	case r.step.Do == fate.ActStore && r.copy == nil: // a replayed dead letter is still in the store
		return false
	case r.step.Do == fate.ActForget && r.copy.Key != "": // keep the row: the ack failed, and the redelivery may reuse it
		return false
	}
	journalWait{s}.write()
	return true
}

func (w journalWait) write() {
	s := w.s
	store, action, record := s.e.o.Copies.Store(), s.run.step.Do, s.run.copy
	reason := errtext.Fault(s.run.fault)
	if action == fate.ActStore {
		record.Due = time.Now().Add(s.run.step.Delay)
	}
	token := s.waiter.await(w, time.Time{})
	done := func(err error) {
		if s.waiter.claim(token) {
			s.resume(writeResult(s, err))
		}
	}
	switch action {
	case fate.ActStore:
		store.Save(record, func(id string, err error) {
			if err == nil {
				record.ID = id
			}
			done(err)
		})
	case fate.ActPark:
		store.Park(record, reason, done)
	default:
		store.Remove(record, done)
	}
}

// writeResult returns the result of a step that has written to the journal.
func writeResult(s *Settlement, err error) fate.Result {
	switch {
	case err == nil:
		return fate.ResultDone
	case errors.Is(err, batch.ErrWithdrawn):
		return fate.ResultStaleReturns
	case s.run.step.Do == fate.ActPark && s.e.Phase() >= Draining && s.item != nil && s.item.Returns():
		return fate.ResultCut // reporting a failure could make the plan ack the message, and lose it
	}
	s.run.fault = &core.Fault{Code: core.FaultInternal, Message: err.Error()}
	return fate.ResultFailed
}

func (w journalWait) on(e event) {
	switch e {
	case takenBack:
		w.s.run.copy.Withdraw()
	case abandoned:
		w.s.waiter.endWith(fate.ResultCut)
	}
}

func (w journalWait) listPending(p Pending, add func(Pending)) {
	p.For = AwaitsJournal
	add(p)
}

// maxStoring limits a subscription's queued journal writes. The window cannot do that: if the broker takes
// a delivery back, its credit is freed while its write still waits for a failing journal.
const maxStoring = 4096

// localWait waits for the journal to store a local retry, or a dead letter that reserves its key.
// Such writes keep their order, so only a failed ownership check can withdraw one.
type localWait struct {
	s      *Settlement
	check  *local.OwnerCheck // confirms ownership of the key before the write; nil if not needed
	token  uint64
	rescue bool
}

// KeyBlocked reports whether a new message with the ordering key must wait in the journal, behind an
// earlier one. The caller holds the lock.
func (e *Executor) KeyBlocked(key string, l *local.Lookup) bool {
	return e.o.Local != nil && e.o.Local.Blocked(key, l)
}

// Ask starts the lookup that KeyBlocked needs with a shared journal, and otherwise returns nil. The
// caller holds the lock.
func (e *Executor) Ask(key string) *local.Lookup { return e.o.Local.Ask(key) }

// Congested reports whether no delivery may start until the journal has caught up. The caller
// holds the lock.
func (e *Executor) Congested() bool { return e.storing >= maxStoring }

// Rescuing reports whether a rescued message waits for its journal write. The caller holds the lock.
func (e *Executor) Rescuing() bool { return e.rescuing > 0 }

// HasSpool reports whether the spool has unclaimed messages, or is about to.
func (e *Executor) HasSpool() bool { return e.o.Local.HasSpool() }

// HasDueRetries reports whether the journal has unclaimed retries that are due.
func (e *Executor) HasDueRetries() bool {
	due := e.o.Local.Stats().NextDue
	return !due.IsZero() && !due.After(time.Now())
}

// MayStore returns the most entries that the started deliveries can add to the journal. The caller holds the lock.
func (e *Executor) MayStore() int { return max(len(e.active), e.storing) }

// storeLocally runs fate.ActStore if the step writes to the queue of local retries, and reports whether it does.
func storeLocally(s *Settlement) (done, waits bool) {
	e, r := s.e, &s.run
	var key string
	ownsKey := s.OwnsKey
	if ownsKey {
		key = s.Key
	} else if r.purpose == diverting && s.item.Rescued {
		key = s.item.OrderKey
	}
	switch dead := r.step.To == fate.TargetDead && s.decision.Dead.Store; {
	case dead && s.inJournal():
		s.item.Local.Letter = letterOf(r.copy) // the dead letter replaces the journal entry when the delivery is acked
		return true, false
	case dead && e.o.LetterReservesKey && key != "" && r.copy != nil:
		letter := letterOf(r.copy)
		w, _ := startLocalWait(s)
		e.o.Local.AddDeadLetter(*letter, key, w.check, w.onWritten)
	case r.step.To == fate.TargetRetry && s.decision.Retry.Local:
		entry := local.NewEntry(s.item.Delivery(), s.item.Past, key, r.step.Delay)
		// Diverted messages are not deduplicated, so that a redelivered sequence is stored again in full.
		// Skipping those that are still stored could make an older message run last.
		if r.purpose != diverting {
			entry.Key = s.journalKey(s.decision.Retry.To, entry.Message.Payload)
		}
		w, canWait := startLocalWait(s)
		e.o.Local.Add(entry, canWait, w.check, w.onWritten)
	default:
		return false, false
	}
	e.Lock.Lock()
	defer e.Lock.Unlock()
	e.storing++
	if ownsKey {
		// Once the write is queued, the journal blocks the key. The next message can follow it there
		// without waiting for the commit.
		e.Dispatcher.ReleaseKey(key, true)
	}
	return true, true
}

// startLocalWait takes the ordering key from s and starts the wait. canWait means that the write
// can wait for others to share its commit.
func startLocalWait(s *Settlement) (w *localWait, canWait bool) {
	w, s.OwnsKey = &localWait{s: s, rescue: s.item.Rescued}, false
	s.e.Lock.Lock()
	if w.rescue {
		s.e.rescuing++
	}
	if past := s.item.Past; past != nil && past.Awaits == stored.Spool() {
		s.e.lastPiled = s.item.Received
	}
	if _, limited := s.item.OwnedUntil(); limited {
		w.check = s.e.o.Local.NewOwnerCheck()
	}
	canWait = s.item.Backlogged()
	s.e.Lock.Unlock()
	w.token = s.waiter.await(w, time.Time{})
	return w, canWait
}

func (w *localWait) onWritten(err error) {
	s, e := w.s, w.s.e
	e.Lock.Lock()
	e.storing--
	if w.rescue {
		e.rescuing--
	}
	if e.storing == maxStoring-1 {
		e.Dispatcher.Wake()
	}
	e.backlogs.checkLimit()
	e.Lock.Unlock()
	if s.waiter.claim(w.token) {
		s.resume(writeResult(s, err))
	}
}

func (w *localWait) on(e event) {
	switch item := w.s.item; {
	case e == abandoned:
		w.s.waiter.endWith(fate.ResultCut)
	case e != reassigning, w.check == nil:
	case item.Overdue(), item.Void() == fate.VoidReturns:
		w.check.Withdraw()
	case item.Void() == fate.VoidGone:
		w.check.Lift()
	}
}

func (w *localWait) listPending(p Pending, add func(Pending)) {
	p.For = AwaitsJournal
	add(p)
}

// Awaited is what a settlement can wait for, other than a delay.
type Awaited uint8

// The values of Awaited.
const (
	AwaitsPublish    Awaited = iota // the receipt of a handler's publish
	AwaitsCopy                      // the publish of a retry copy
	AwaitsDeadLetter                // the publish of a dead letter
	AwaitsAnswer                    // the answer to a verdict
	AwaitsJournal                   // a journal write
)

// Pending is one thing that a settlement waits for.
type Pending struct {
	ID       WaitID
	For      Awaited
	To       core.Destination // the destination, if the settlement waits for a publish
	Fault    *core.Fault      // the fault of the latest try, if known
	Advanced time.Time        // when the publish last made progress; see publish.Window.Advanced
}

// WaitID identifies one wait of one settlement.
type WaitID struct {
	s     *Settlement
	token uint64
}

// Pending lists what the settlements wait for. The caller does not hold the lock.
func (e *Executor) Pending() []Pending {
	var all []Pending
	add := func(p Pending) { all = append(all, p) }
	e.Lock.Lock()
	for _, s := range e.active {
		if w := &s.waiter; w.current != nil {
			w.current.listPending(Pending{ID: WaitID{s, w.token}}, add)
		}
	}
	e.Lock.Unlock()
	return all
}
