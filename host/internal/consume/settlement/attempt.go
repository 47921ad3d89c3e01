// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"fmt"
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/host/internal/store/crash"
	"github.com/longshore-go/longshore/internal/fate"
)

// overcountAllowance is how far over the attempt limit restarts and lost connections may push a broker's
// delivery count. With a higher count, the message itself probably crashes the host, or its handler exceeds
// an ack timeout that the transport has not declared.
const overcountAllowance = 20

// attempt holds the facts about one delivery: where it comes from, which attempt it is, and whether its
// handler may run. It is independent of plans and waits.
type attempt struct {
	Delivery Delivery
	// Key is the delivery's ordering key.
	Key string
	// SnoozeTime is the total length of Delivery.Snoozes.
	SnoozeTime time.Duration

	e         *Executor
	item      *stream.Item       // the delivery; nil once the plugin has answered its verdict; written with the lock held
	caps      *core.Capabilities // the item's capabilities
	admission admission
	cancel    func(cause error) // cancels the handler; nil before Run and after it has been called
	ticket    *copies.Ticket
	mark      crash.Mark

	deliveries uint32 // the broker's delivery count, before correctCount
	corrected  bool   // correctCount has made this the last attempt

	overrunNoted bool // noteOverrun has counted the current run; guarded by the lock
}

// admission says whether the handler may run, or else why not.
type admission uint8

const (
	admitted  admission = iota
	overLimit           // the broker's count is over the attempt limit
	crashing            // the message is known to crash the host
	handled             // the handler has succeeded before, and only its stored publishes are left
	withdrawn           // shutdown began, or the message went to another replica, while it waited to run
	passing             // the message is republished instead, because it would reach its delivery limit waiting for its key
)

// read fills in Delivery from the item.
func (a *attempt) read() {
	d, in := &a.Delivery, a.item.Delivery()
	d.Message, d.Scope, d.Identity, d.Position = in.Message, in.Scope, in.Identity, in.Position
	d.Received, a.deliveries = a.item.Received, in.Attempt
	if a.replayed() {
		d.MessageID = a.item.Local.MessageID // an edited dead letter keeps its ID
	}
	if a.e.o.Inbox {
		d.FirstIdentity, d.Carry, d.Replayed = in.Identity, in.Carry, a.replayed()
		if a.replayed() && a.item.Local.Identity != nil {
			d.FirstIdentity = a.item.Local.Identity
		}
	}
	if in.Undecodable != nil {
		d.Undecodable = errtext.SanitizeFault(in.Undecodable)
	}
	if in.PublishedAt != 0 {
		d.Published = time.Unix(0, in.PublishedAt)
	}
}

// countsOf returns an item's attempt counts, as the source, the count header and earlier local attempts give them.
// badHeader means that the header is not a number.
func countsOf(item *stream.Item) (counts fate.Attempt, badHeader bool) {
	in, past := item.Delivery(), item.Past
	counts.Copies, badHeader = in.Message.Headers.Count()
	switch native := item.Caps.Counts == core.CountNative; {
	case native && past != nil:
		counts.Native = saturate(past.Attempts + 1)
	case native:
		counts.Native = in.Attempt
	case past != nil:
		counts.Copies = past.Attempts
	}
	return counts, badHeader
}

// count sets the attempt number in Delivery and in c, which must already have the source and the routes.
func (a *attempt) count(c *fate.Case) {
	e, d := a.e, &a.Delivery
	var badHeader bool
	d.Attempt, badHeader = countsOf(a.item)
	if a.caps.Counts != core.CountNative && e.o.Policy.Backoff {
		d.Returned, _ = e.history.returns.get(d.Identity)
	}
	if h := d.Message.Headers; h.Has(core.JournalHeader) {
		a.ticket = e.Redeem(a.item)
		d.Message.Headers = h.Without(core.JournalHeader)
	}
	e.history.recallSpan(d)
	if past := a.item.Past; past != nil {
		a.recallPast(past)
	} else if a.caps.Counts == core.CountNative && a.fromPlugin() {
		a.correctCount()
	}
	c.Attempt = d.Attempt
	d.Number = d.Attempt.Number(c.Source, c.Retry.State != fate.RouteNone)
	d.Last = e.rules.IsLast(d.Number)
	if badHeader {
		e.log.badCount(d)
	}
}

// IsLastRetry reports whether a queued item has used an attempt, and has only one left. That includes a local
// retry whose time limit has passed.
func (e *Executor) IsLastRetry(item *stream.Item) bool {
	past := item.Past
	if item.Handled() || past == nil && e.o.Policy.Local {
		return false
	}
	if past != nil && e.rules.IsLate(age(past.FirstFailure)) {
		return true
	}
	counts, _ := countsOf(item)
	number := counts.Number(*item.Caps, true)
	return number > 1 && e.rules.IsLast(number)
}

// recallPast restores the trace of a local retry, and keeps its count within the attempt limit.
func (a *attempt) recallPast(past *stream.Past) {
	d := &a.Delivery
	if limit := a.e.o.Policy.MaxAttempts; limit > 0 {
		d.Attempt.Native = min(d.Attempt.Native, limit) // the limit may have been lowered
	}
	if past.Span != "" {
		d.Trace = &Trace{Failed: past.Span}
	}
}

// correctCount lowers the broker's delivery count, which includes deliveries that a restart or a lost connection
// interrupted. A message is then over the limit only if this process has run its last attempt. Without a
// journal, a very high count is not lowered, because nothing else would stop a message that crashes the host.
func (a *attempt) correctCount() {
	e, d := a.e, &a.Delivery
	if e.o.Crashes == nil && (!a.caps.Overcounts || !a.mayBeOvercounted(a.deliveries)) {
		return
	}
	// With local retries, the journal counts the failures. The broker's count then matters only if a handler
	// keeps missing a fixed ack timeout, because the journal never sees those results.
	local := e.o.Policy.Local
	if count := uint64(d.Attempt.Native); e.rules.IsLast(count) && (!local || stream.AckTimeout(a.caps) > 0) {
		if _, made := e.history.lastAttempts.get(a.identity()); made && e.rules.IsOver(count) {
			return
		}
		d.Attempt.Native, a.corrected = e.rules.MaxAttempts, true
	}
	if local {
		d.Attempt.Native = 1
	}
}

// mayBeOvercounted reports whether restarts and lost connections could explain the broker's count.
// The source's last delivery never qualifies, because one more would lose the message.
func (a *attempt) mayBeOvercounted(count uint32) bool {
	limit := a.caps.MaxDeliveries
	return uint64(count) <= uint64(a.e.o.Policy.MaxAttempts)+overcountAllowance && (limit == 0 || count < limit)
}

// noteLastAttempt records that the message has had its last attempt, in case the broker redelivers it.
// It ignores a success whose ack may be lost, and a failure that the journal counts.
func (a *attempt) noteLastAttempt(failed bool) {
	if !a.corrected {
		return
	}
	timeout := stream.AckTimeout(a.caps)
	timedOut := timeout > 0 && time.Since(a.Delivery.Received) >= fate.UsableAckTimeout(timeout)
	if timedOut || !a.e.o.Policy.Local && (failed || !a.mayBeOvercounted(a.deliveries+1)) {
		a.e.history.lastAttempts.update(a.identity(), increment)
	}
}

func (a *attempt) identity() []byte {
	if len(a.Delivery.Identity) > 0 {
		return a.Delivery.Identity
	}
	return []byte(a.Delivery.ID())
}

// fromPlugin reports whether the transport delivered the message.
func (a *attempt) fromPlugin() bool { return a.item.Origin == stream.FromPlugin }

// inJournal reports whether the delivery is a claimed entry of the journal.
func (a *attempt) inJournal() bool { return a.item.Origin == stream.FromStoredRetry }

// stored reports whether the delivery is a local retry from the journal. A spooled message is not, and so meets
// an outage like a new one: it gets a new entry, behind those of the messages that ran before it.
func (a *attempt) stored() bool { return a.inJournal() && !a.item.Spooled() }

// replayed reports whether the delivery is a stored dead letter.
func (a *attempt) replayed() bool { return a.item.Origin == stream.FromDeadLetter }

// leaving reports whether the host is shutting down, or the broker has taken the message back.
func (a *attempt) leaving() bool {
	return a.e.Phase() >= Draining || a.item.Void() == fate.VoidReturns
}

// recycleItem gives the item back to the stream. The lock is held.
func (a *attempt) recycleItem() {
	if a.item != nil {
		a.item.Recycle()
		a.item = nil
	}
}

func saturate(n uint64) uint32 { return uint32(min(n, math.MaxUint32)) }

var errCrashes = fmt.Errorf("the host crashed %d times while it was handling this message", crash.Limit)

// Isolate applies crash detection, after Open. It writes a crash mark for a suspect message, and waits while
// any message must run alone. The caller calls leave, unless it is nil, when the handler has returned. If run
// is false the handler must not run, and the caller passes an empty result to Decide.
//
// For the member of a batch, leave is nil unless the message must run alone.
func (a *attempt) Isolate(inBatch bool) (leave func(), run bool) {
	watch := a.e.o.Crashes
	if !watch.Active() {
		return nil, true
	}
	var crashes int
	var err error
	suspect := a.suspect(watch) && watch.CanMark()
	if suspect {
		crashes, err = watch.Crashes(a.e.running, a.Delivery.ID())
	}
	if crashes >= crash.Limit {
		a.admission = crashing
		return nil, false
	}
	alone := crashes == crash.Limit-1
	switch {
	case err != nil:
	case alone:
		leave, err = watch.EnterAlone(a.e.running, a.Delivery.ID())
	default:
		leave, err = watch.Enter(a.e.running)
	}
	// The waits can be long, so the message may belong to another replica by now.
	run = (err == nil || !a.item.Returns()) && a.item.Void() != fate.VoidReturns && !a.takenOver()
	if run && suspect && err == nil {
		a.mark = watch.Mark(a.Delivery.ID(), crashes)
		run = !a.takenOver()
	}
	if !run {
		a.admission = withdrawn
	}
	switch {
	case leave == nil:
	case alone: // delete the mark before other messages start, or their crashes would count against this one
		return a.unmarkBefore(leave), run
	case inBatch: // a batch can take long to fill, so EnterBatch registers the call instead
		leave()
		return nil, run
	}
	return leave, run
}

// unmarkBefore returns a function that deletes the delivery's crash mark and then calls leave.
func (a *attempt) unmarkBefore(leave func()) func() {
	mark := a.mark
	a.mark = crash.Mark{}
	return func() {
		mark.Delete()
		leave()
	}
}

// EnterBatch waits, before the call of a batch handler, while a message must run alone. The caller
// calls leave, unless it is nil, when the handler has returned.
func (e *Executor) EnterBatch() (leave func()) {
	if e.o.Crashes.Active() {
		leave, _ = e.o.Crashes.Enter(e.running) // at shutdown the batch runs at once
	}
	return leave
}

// takenOver reports whether another replica may have claimed the delivery since this one did.
func (a *attempt) takenOver() bool {
	return a.inJournal() && a.item.Local.LeasedUntil != nil && !time.Now().Before(a.item.Local.LeasedUntil())
}

// suspect reports whether a host that crashed may have been handling the message. A broker can redeliver
// it much later, so a count over the attempt limit always makes it a suspect.
func (a *attempt) suspect(watch *crash.Watch) bool {
	if !a.item.Returns() && a.ticket == nil || a.replayed() { // the replayer detects crashes of replayed letters itself
		return false
	}
	count := a.item.Delivery().Attempt
	if a.inJournal() && a.item.Local.Recovered || a.e.rules.IsOver(uint64(count)) {
		return true
	}
	d := crash.Delivery{
		Scope: a.Delivery.Scope, Received: a.item.Received, Stored: a.inJournal(),
		Redelivered: a.fromPlugin() && count > 1, Unsettled: a.item.Caps.Unsettled,
	}
	return watch.Suspect(d) || watch.AnyMarked() && watch.Marked(a.Delivery.ID())
}

// The remaining functions gather the facts for fate.Decide, which applies only to messages that have failed or must wait.

func (o *Options) rules() fate.Rules {
	return fate.Rules{
		MaxAttempts: o.Policy.MaxAttempts, MaxElapsed: o.MaxElapsed, DeadLetter: o.Policy.DeadLetter,
		MaxSnoozes: o.SnoozeLimit, MaxSnoozeTime: o.SnoozeTotal, PublishTimeout: o.PublishTimeout, Journal: o.Local != nil,
		LocalRetries: o.Policy.Local, RetriesInPlace: o.Policy.Local && o.RetryTo.Local && !o.RetryTo.Store,
	}
}

// fateOf adds the attempt's facts to c, and returns the message's fate.
func (a *attempt) fateOf(c fate.Failure) fate.Fate {
	d := &a.Delivery
	c.Attempt, c.Deliveries, c.Age = d.Number, a.deliveries, time.Since(d.Received)
	c.Snoozes, c.SnoozeTime = d.Snoozes, a.SnoozeTime
	source := fate.Source{
		Redelivers: a.item.Returns(), DropsOverflow: a.e.o.DropsOverflow, AckTimeout: stream.AckTimeout(a.caps),
		MaxDeliveries: a.caps.MaxDeliveries, OwnAddress: a.caps.Address != "" && !a.caps.FansOut, CountsReturn: countsReturn(a.item),
	}
	switch {
	case a.stored():
		source.Origin = fate.FromJournal
	case a.replayed():
		source.Origin = fate.FromReplay
	}
	return fate.Decide(&a.e.rules, &source, &c)
}

// fateOfResult decides what happens to a message whose handler has returned r, and returns any outage that made a
// publish fail. The flag probe marks a circuit breaker's probe that stays unacked if it fails.
func (a *attempt) fateOfResult(r *HandlerResult, probe bool) (fate.Fate, outage) {
	c := fate.Failure{Delay: r.Outcome.After, Leaving: a.leaving(), Probe: probe, OneType: r.TypeDown}
	cause := noPublishOutage
	switch kind := r.Outcome.Kind; {
	case r.Outage:
		if r.Awaits != nil {
			cause = a.e.outageOf(*r.Awaits, true)
		}
		c = cause.describe(c)
	case r.Snooze:
		c.Blame = fate.BlameNobody
	case a.item.Void() == fate.VoidReturns: // the broker has already taken the message back
		return fate.Fate{}, cause
	case a.admission == overLimit:
		c.Probe = false
	case kind == core.OutcomeLeave, kind == core.OutcomeFailFast, r.succeeded():
		return fate.Fate{}, cause
	case r.Spent, !r.asksForRetry():
		c.Blame = fate.BlamePermanent
	}
	if r.asksForRetry() {
		c.Elapsed = a.e.history.elapsed(&a.Delivery, a.item.Past)
	}
	return a.fateOf(c), cause
}
