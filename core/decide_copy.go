// SPDX-License-Identifier: Apache-2.0

package core

import (
	"cmp"
	"math"
	"time"
)

func (c *Case) route(t Target) *Route {
	if t == TargetDead {
		return &c.Dead
	}
	return &c.Retry
}

// keepsRow reports whether a stored copy's journal row is kept until the copy itself is
// settled.
func (r *Route) keepsRow() bool { return r.Returns || r.Caps.Retains == RetainProcess }

// copyStep returns a step that publishes, stores or parks the copy for target t.
func (pl *planner) copyStep(do Action, t Target, delay time.Duration) Step {
	s := Step{Do: do, To: t, Count: increment(pl.c.Attempt.Copies), Delay: delay}
	if (t == TargetDead || pl.c.Retry.Local) && pl.c.Source.Counts == CountNative {
		// A dead letter or local retry records the attempts made, even if the source
		// counted them. Deliveries beyond the limit do not count, because no handler
		// ran.
		attempts := min(pl.c.Attempt.Native, cmp.Or(pl.policy.MaxAttempts, math.MaxUint32))
		s.Count = max(s.Count, uint64(attempts))
	}
	if do == ActPublish || do == ActPublishLater {
		// For at-least-once delivery, repeat a publish whose result is unknown. This
		// also applies without acks if there is a journal, because the message may have
		// come from the journal.
		s.Again = pl.acks != AckNone || pl.c.Journal || pl.c.route(t).Caps.Dedups
	}
	return s
}

func (pl *planner) forgetStep(t Target) Step {
	do := ActForget
	if pl.c.route(t).keepsRow() {
		do = ActForgetLater
	}
	return Step{Do: do, To: t}
}

// publish plans to publish a copy immediately and then ack the original. delay is
// applied by the destination. held is the age of the delivery at that point. If the
// destination only keeps messages in memory, the copy is first stored in the journal,
// if there is one.
func (pl *planner) publish(t Target, delay, held time.Duration) {
	store := pl.c.Journal && pl.c.route(t).Caps.Retains == RetainProcess
	if store {
		i := pl.add(pl.copyStep(ActStore, t, delay))
		pl.plan.Steps[i].Else = i + 1
	}
	i := pl.add(pl.copyStep(ActPublish, t, delay))
	pl.addVerdict(pl.ackAction(), LogDouble)
	if store {
		pl.add(pl.forgetStep(t))
	}
	pl.end()
	pl.plan.Steps[i].Else = pl.publishFallback(t, held)
}

// settleAndWait plans a delayed copy without a journal: it acks the original, and the
// copy waits in memory.
func (pl *planner) settleAndWait(wait time.Duration) {
	pl.plan.Notes |= NoteWindow
	code := pl.unsettledCode()
	ack := pl.plan.N
	if pl.acks == AckCumulative {
		code = LogNone
	}
	pl.addVerdict(pl.ackAction(), code)
	pl.waitAndPublish(wait)
	if pl.acks == AckCumulative {
		pl.plan.Steps[ack].Else = pl.log(LevelWarn, LogDouble)
		pl.waitAndPublish(wait)
	}
}

// waitAndPublish adds the delayed publish and ends the plan. With cumulative acks it
// also runs after a failed ack, because the next ack covers this delivery and the
// source may then discard it.
func (pl *planner) waitAndPublish(wait time.Duration) {
	i := pl.add(pl.copyStep(ActPublishLater, TargetRetry, wait))
	pl.end()
	pl.plan.Steps[i].Else = pl.log(LevelError, LogLost)
	pl.end()
}

// storeAndWait plans a delayed copy with a journal: store the copy, ack the original,
// publish the copy when it is due and delete its row. If the store fails, the delivery
// is held instead, as when Case.Full is set.
func (pl *planner) storeAndWait(wait time.Duration) {
	store := pl.add(pl.copyStep(ActStore, TargetRetry, wait))
	ack := pl.plan.N
	pl.addVerdict(pl.ackAction(), LogNone)
	due := pl.add(pl.copyStep(ActPublishLater, TargetRetry, wait))
	row := pl.add(pl.forgetStep(TargetRetry))
	switch pl.acks {
	case AckNone:
	case AckCumulative:
		// The next ack covers a failed one, so keep the row and publish the copy.
		pl.plan.Steps[ack].Else = due
	default:
		// After a failed ack the source still has the message, so delete the row.
		pl.plan.Steps[ack].Else = row
		pl.logUnsettled()
	}
	pl.end()

	pl.plan.Steps[store].Else = pl.plan.N
	held, ok := pl.holdForCopy(wait)
	if !ok {
		pl.plan.Steps[due].Else = pl.publishFallback(TargetRetry, pl.c.Held)
		return
	}
	i := pl.add(pl.copyStep(ActPublish, TargetRetry, 0))
	pl.addVerdict(pl.ackAction(), LogDouble)
	pl.end()
	pl.plan.Steps[i].Else = pl.publishFallback(TargetRetry, held)
	pl.plan.Steps[due].Else = pl.plan.Steps[i].Else
}

// holdForCopy holds the unacked delivery for wait, instead of keeping a copy waiting.
// It returns the delivery's age after the hold. It returns false and ends the plan if
// the source would redeliver the message first.
func (pl *planner) holdForCopy(wait time.Duration) (time.Duration, bool) {
	held := pl.c.Held
	if pl.canHold(held, wait) {
		pl.hold(wait, false)
		return held + wait, true
	}
	pl.logDelayIgnored()
	if pl.c.Source.Unsettled == UnsettledOnTimeout {
		pl.release()
		return held, false
	}
	remaining := pl.remainingHold(held)
	pl.hold(remaining, true)
	return held + remaining, true
}

// publishFallback adds the branch for a failed publish and returns its first index. It
// uses the first option that the journal and source allow: park the copy, requeue the
// original, release it, keep it, or log it as lost.
func (pl *planner) publishFallback(t Target, held time.Duration) uint8 {
	source := &pl.c.Source
	begin := pl.plan.N
	if pl.c.Journal {
		pl.log(LevelWarn, LogCopy)
		parked := pl.add(pl.copyStep(ActPark, t, 0))
		pl.addVerdict(pl.ackAction(), LogDouble)
		pl.end()
		pl.plan.Steps[parked].Else = pl.plan.N
	}
	if pl.acks == AckNone {
		pl.log(LevelError, LogLost)
		pl.addVerdict(pl.ackAction(), LogNone)
		pl.end()
		return begin
	}
	if !pl.c.Journal {
		pl.log(LevelWarn, LogCopy)
	}
	switch {
	case pl.policy.Local && pl.c.Retry.Local && (source.MaxHold == 0 || source.Extend):
		// A requeue would lose the message's attempt count and its order within its
		// key.
		pl.add(pl.copyStep(ActKeep, t, 0))
		pl.end()
	case source.Requeue == RequeueDelayed:
		pl.requeue(pl.maxRequeueDelay(), true, LogNack)
	case source.Requeue == RequeueNow:
		wait := minDelayCap
		if source.MaxHold > 0 && !source.Extend {
			// The failed publish attempts have used up part of the ack timeout.
			wait = min(wait, pl.remainingHold(held))
		}
		pl.holdAndRequeue(wait, false)
	case source.Unsettled == UnsettledOnTimeout:
		pl.release()
	default:
		pl.add(pl.copyStep(ActKeep, t, 0))
		pl.end()
	}
	return begin
}
