// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/host/internal/crash"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/host/internal/stream"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

// Settlement takes one delivery from its handler to the end of its plan:
//
//  1. Begin gives it an item, and Open prepares the Delivery.
//  2. The caller runs the handler.
//  3. Settle executes the result. Suspend or Yield end it without one.
//
// One goroutine owns it at a time. Others may only end its wait, with the lock held.
type Settlement struct {
	Delivery Delivery
	// Probe, if not 0, is passed to Executor.OnResult.
	Probe uint64
	// Key is the delivery's ordering key. If OwnsKey is set, the settlement passes it to
	// Dispatcher.ReleaseKey once the next delivery of that key may start.
	Key     string
	OwnsKey bool

	e           *Executor
	item        *stream.Item      // nil once its verdict is answered; written with the lock held
	index       int               // in Executor.active
	detached    bool              // no worker owns it any more
	cancel      func(cause error) // cancels its handler; nil before Run, and once it was called
	ticket      *copies.Ticket
	mark        crash.Mark
	deliveries  uint32 // the broker's count, uncorrected
	lastAttempt bool   // by the broker's count; see correctCount

	decision decision
	run      run
	wait     wait
}

var plainAck = core.Outcome{Kind: core.OutcomeAck}

// Begin assigns an item to an unused settlement. The caller holds the lock.
func (s *Settlement) Begin(item *stream.Item) {
	item.Begin()
	s.item, s.index, s.lastAttempt = item, len(s.e.active), false
	s.cancel = nil
	s.e.active = append(s.e.active, s)
}

// Open fills in Delivery. It returns false if the handler must not run, because the broker's count
// is over the attempt limit or because it has already succeeded. The caller then settles an empty
// result.
func (s *Settlement) Open() bool {
	e, d, in := s.e, &s.Delivery, s.item.Delivery()
	d.Message, d.Scope, d.Identity, d.Position = in.Message, in.Scope, in.Identity, in.Position
	d.Received, s.deliveries = s.item.Received, in.Attempt
	if s.replayed() {
		d.MessageID = s.item.Local.MessageID // an edited dead letter keeps its ID
	}
	if e.o.Inbox {
		d.FirstIdentity, d.Carry, d.Replayed = in.Identity, in.Carry, s.replayed()
		if s.replayed() && s.item.Local.Identity != nil {
			d.FirstIdentity = s.item.Local.Identity
		}
	}
	if in.Undecodable != nil {
		d.Undecodable = errtext.SanitizeFault(in.Undecodable)
	}
	if in.PublishedAt != 0 {
		d.Published = time.Unix(0, in.PublishedAt)
	}
	if s.decision.profile != s.item.Caps {
		s.decision.setProfile(e, s.item.Caps)
	}
	c, policy := &s.decision.Case, &e.o.Policy
	if c.Source.Counts == core.CountNative {
		d.Attempt.Native = in.Attempt
	} else if policy.Backoff {
		d.Returned, _ = e.history.returns.get(d.Identity)
	}
	var badCount bool
	if h := d.Message.Headers; len(h) > 0 {
		d.Attempt.Copies, badCount = h.Count()
		if h.Has(core.JournalHeader) {
			s.ticket = e.Redeem(s.item)
			d.Message.Headers = h.Without(core.JournalHeader)
		}
	}
	e.history.recallSpan(d)
	if past := s.item.Past; past != nil {
		s.recallPast(past)
	} else if c.Source.Counts == core.CountNative && s.fromPlugin() {
		s.correctCount()
	}
	c.Attempt = d.Attempt
	d.Number = d.Attempt.Number(c.Source, c.Retry.State != core.RouteNone)
	d.Last = policy.MaxAttempts > 0 && d.Number >= uint64(policy.MaxAttempts)
	if badCount {
		e.log.badCount(d)
	}
	return core.Admit(policy, c) && !s.hasStoredPublishes()
}

// Settle executes a handler's result as far as it can without waiting. It reports
// whether s is unused again. If not, s has detached and the caller must not touch it.
func (s *Settlement) Settle(r *HandlerResult) (reusable bool) {
	s.mark.Delete()
	if s.hasStoredPublishes() {
		if s.takenOver() {
			s.Yield(r)
			return true
		}
		r = s.storedResult()
	}
	if r.Outage && s.leavesSource() {
		s.run.result, s.run.generation, s.run.id = *r, s.item.Generation(), s.item.ID
		return s.leaveSource(nil)
	}
	if len(r.Publishes) == 0 || s.item.Void() != core.VoidLive { // otherwise that depends on the publishes
		s.noteLastAttempt(!r.Outage && (r.Err != nil || r.Outcome.Kind != core.OutcomeAck))
	}
	if len(r.Publishes) == 0 && s.needsNoPlan(r) {
		s.ack()
		return true
	}
	if s.run.effects.has(yielded) {
		return s.finish()
	}
	s.run.result, s.run.generation, s.run.id = *r, s.item.Generation(), s.item.ID
	if s.run.effects.has(crashed) {
		s.run.result = HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeDeadLetter}, Err: errCrashes}
	}
	if s.e.Phase() >= Cancelled && (r.Err != nil || r.Outcome.Kind != core.OutcomeAck) {
		// The handler probably failed because shutdown cancelled it, which is no verdict.
		s.run.result = HandlerResult{}
		s.e.Lock.Lock()
		s.e.abandoned.Cancelled++
		s.e.abandoned.name(s.item)
		s.e.Lock.Unlock()
	}
	if len(s.run.result.Publishes) > 0 {
		sendAll(s)
		return false
	}
	return s.execute()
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

// Report passes a result to Executor.OnResult. Settle does that itself.
func (s *Settlement) Report(r *HandlerResult) {
	probe := s.Probe
	if s.e.OnResult != nil {
		s.Probe = 0
		s.e.OnResult(probe, r)
	}
}

// Suspend undoes Begin: the item is the caller's again, and s is unused. The caller
// holds the lock.
func (s *Settlement) Suspend() {
	s.mark.DeleteLater()
	s.item, s.ticket, s.Delivery = nil, nil, Delivery{}
	s.e.deactivate(s)
}

// Yield leaves a snoozed delivery to the broker at shutdown. It sends no verdict, so
// no attempt is counted. Afterwards s is unused.
func (s *Settlement) Yield(r *HandlerResult) {
	s.mark.Delete()
	s.run.result = *r
	s.run.effects |= interrupted | yielded
	s.finish()
}

// recycleItem gives the item back to the stream. The lock is held.
func (s *Settlement) recycleItem() {
	if s.item != nil {
		s.item.Recycle()
		s.item = nil
	}
}
