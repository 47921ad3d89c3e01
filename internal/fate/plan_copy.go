// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"cmp"
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
)

func (c *Case) route(t Target) *Route {
	if t == TargetDead {
		return &c.Dead
	}
	return &c.Retry
}

// keepsJournalRow reports whether a copy sent to r stays in the journal until the copy
// has been received and settled, not just until it is published.
func (r *Route) keepsJournalRow() bool { return r.Returns || r.Caps.Retains == core.RetainProcess }

// copyStep returns a step that publishes, stores or parks the copy for target t.
func (pl *planner) copyStep(do Act, t Target, delay time.Duration) Step {
	s := Step{Do: do, To: t, Count: saturatingIncrement(pl.c.Attempt.Copies), Delay: delay}
	if (t == TargetDead || pl.c.Retry.Local) && pl.c.Source.Counts == core.CountNative {
		// A dead letter or local retry must record the attempts made, so take the
		// number from the source's delivery count. Deliveries beyond the attempt limit
		// are excluded, because no handler ran for them.
		attempts := min(pl.c.Attempt.Native, cmp.Or(pl.policy.MaxAttempts, math.MaxUint32))
		s.Count = max(s.Count, uint64(attempts))
	}
	if do == ActPublish || do == ActPublishLater {
		// At-least-once delivery requires repeating a publish whose result is unknown.
		// With a journal, repeat it even if the source has no acks, because the message
		// may have come from the journal. A repeat is also safe if the destination
		// deduplicates.
		s.Again = pl.ackMode != core.AckNone || pl.c.Journal || pl.c.route(t).Caps.Dedups
	}
	return s
}

// deleteRowStep returns a step that deletes the journal row of the copy for target t.
func (pl *planner) deleteRowStep(t Target) Step {
	do := ActForget
	if pl.c.route(t).keepsJournalRow() {
		do = ActForgetLater
	}
	return Step{Do: do, To: t}
}

// publish plans to publish a copy immediately and then ack the original. The delay
// argument is a delivery delay that the destination applies. The age argument is how
// long the original will have been unacked at the time of the publish. If the
// destination keeps messages only in memory and a journal is configured, the copy is
// stored in the journal first.
func (pl *planner) publish(target Target, delay, age time.Duration) {
	storeFirst := pl.c.Journal && pl.c.route(target).Caps.Retains == core.RetainProcess
	if storeFirst {
		i := pl.add(pl.copyStep(ActStore, target, delay))
		pl.plan.Steps[i].Else = i + 1
	}
	i := pl.add(pl.copyStep(ActPublish, target, delay))
	pl.addVerdict(pl.ackAction(), LogDouble)
	if storeFirst {
		pl.add(pl.deleteRowStep(target))
	}
	pl.endBranch()
	pl.plan.Steps[i].Else = pl.addPublishFallback(target, age)
}

// ackThenPublishLater plans a delayed copy without a journal: it acks the original, and
// the copy waits in memory.
func (pl *planner) ackThenPublishLater(wait time.Duration) {
	pl.plan.Notes |= NoteWindow
	code := pl.verdictFailureCode()
	ack := pl.plan.N
	if pl.ackMode == core.AckCumulative {
		code = LogNone
	}
	pl.addVerdict(pl.ackAction(), code)
	pl.publishLater(wait)
	if pl.ackMode == core.AckCumulative {
		pl.plan.Steps[ack].Else = pl.log(LevelWarn, LogDouble)
		pl.publishLater(wait)
	}
}

// publishLater adds the delayed publish and ends the branch. With cumulative acks, the
// publish also runs after a failed ack: the next ack covers this delivery too, so the
// source may never redeliver it.
func (pl *planner) publishLater(wait time.Duration) {
	i := pl.add(pl.copyStep(ActPublishLater, TargetRetry, wait))
	pl.endBranch()
	pl.plan.Steps[i].Else = pl.log(LevelError, LogLost)
	pl.endBranch()
}

// storeThenPublishLater plans a delayed copy with a journal: store the copy, ack the
// original, publish the copy when it is due and delete its row. If the store fails, the
// original stays unacked for the delay instead, and the copy is published afterwards.
func (pl *planner) storeThenPublishLater(wait time.Duration) {
	store := pl.add(pl.copyStep(ActStore, TargetRetry, wait))
	ack := pl.plan.N
	pl.addVerdict(pl.ackAction(), LogNone)
	publish := pl.add(pl.copyStep(ActPublishLater, TargetRetry, wait))
	deleteRow := pl.add(pl.deleteRowStep(TargetRetry))
	switch pl.ackMode {
	case core.AckNone:
	case core.AckCumulative:
		// Even if this ack fails, the next one covers the delivery. So keep the row and
		// publish the copy.
		pl.plan.Steps[ack].Else = publish
	default:
		// After a failed ack the source still has the message, so delete the row.
		pl.plan.Steps[ack].Else = deleteRow
		pl.logCannotSettle()
	}
	pl.endBranch()

	pl.plan.Steps[store].Else = pl.plan.N
	age, ok := pl.waitBeforePublish(wait)
	if !ok {
		pl.plan.Steps[publish].Else = pl.addPublishFallback(TargetRetry, pl.c.Held)
		return
	}
	i := pl.add(pl.copyStep(ActPublish, TargetRetry, 0))
	pl.addVerdict(pl.ackAction(), LogDouble)
	pl.endBranch()
	pl.plan.Steps[i].Else = pl.addPublishFallback(TargetRetry, age)
	pl.plan.Steps[publish].Else = pl.plan.Steps[i].Else
}

// waitBeforePublish keeps the original unacked for the retry delay, so that no copy has
// to wait in memory. It returns how long the original will have been unacked by then.
// If the source would redeliver the message first, it ends the branch and returns
// false.
func (pl *planner) waitBeforePublish(wait time.Duration) (time.Duration, bool) {
	age := pl.c.Held
	if pl.canStayUnacked(age, wait) {
		pl.waitUnacked(wait, false)
		return age + wait, true
	}
	pl.logDelayIgnored()
	if pl.c.Source.Unsettled == core.UnsettledOnTimeout {
		pl.release()
		return age, false
	}
	remaining := pl.timeUntilAckDeadline(age)
	pl.waitUnacked(remaining, true)
	return age + remaining, true
}

// addPublishFallback adds the branch for a failed publish and returns the index of its
// first step. It uses the first option that the journal and source allow: park the
// copy, requeue the original, release the original, keep retrying the publish, or log
// the message as lost.
func (pl *planner) addPublishFallback(t Target, age time.Duration) uint8 {
	source := &pl.c.Source
	begin := pl.plan.N
	if pl.c.Journal {
		pl.log(LevelWarn, LogCopy)
		parked := pl.add(pl.copyStep(ActPark, t, 0))
		pl.addVerdict(pl.ackAction(), LogDouble)
		pl.endBranch()
		pl.plan.Steps[parked].Else = pl.plan.N
	}
	if pl.ackMode == core.AckNone {
		pl.log(LevelError, LogLost)
		pl.addVerdict(pl.ackAction(), LogNone)
		pl.endBranch()
		return begin
	}
	if !pl.c.Journal {
		pl.log(LevelWarn, LogCopy)
	}
	switch {
	case pl.policy.Local && pl.c.Retry.Local && (source.MaxHold == 0 || source.Extend):
		// Keep the delivery, because a requeue would lose its attempt count and its
		// place among the messages of its key.
		pl.add(pl.copyStep(ActKeep, t, 0))
		pl.endBranch()
	case source.MaxDeliveries > 0:
		// Keep the delivery, because each requeue would count against the source's delivery limit.
		pl.add(pl.copyStep(ActKeep, t, 0))
		pl.endBranch()
	case source.Requeue == core.RequeueDelayed:
		pl.requeue(pl.maxRequeueDelay(), true, LogNack)
	case source.Requeue == core.RequeueNow:
		wait := largestMinDelay
		if source.MaxHold > 0 && !source.Extend {
			// Shorten the wait to fit in the rest of the ack timeout.
			wait = min(wait, pl.timeUntilAckDeadline(age))
		}
		pl.waitAndRequeue(wait, false)
	case source.Unsettled == core.UnsettledOnTimeout:
		pl.release()
	default:
		pl.add(pl.copyStep(ActKeep, t, 0))
		pl.endBranch()
	}
	return begin
}
