// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// Number returns the attempt number, starting at 1. It is the source's delivery
// count if the source has one, and otherwise a.Copies plus one, without overflow.
// It is 0, meaning unknown, if the source does not count and copies is false.
func (a Attempt) Number(source Capabilities, copies bool) uint64 {
	switch {
	case source.Counts == CountNative:
		return uint64(a.Native)
	case !copies:
		return 0
	default:
		return increment(a.Copies)
	}
}

// increment returns n + 1, or n if that would overflow.
func increment(n uint64) uint64 {
	if n+1 == 0 {
		return n
	}
	return n + 1
}

// Admit reports whether the handler may run. Call it before decoding; it ignores
// c.Outcome. It returns false if the source's delivery count exceeds the attempt
// limit. In that case, skip the handler and execute the plan from [Decide].
func Admit(p *Policy, c *Case) bool {
	return p.MaxAttempts == 0 || c.Source.Counts != CountNative || c.Attempt.Native <= p.MaxAttempts
}

// Decide writes the plan for c under p to into. It is a pure function and does not
// allocate.
func Decide(p *Policy, c *Case, into *Plan) {
	*into = Plan{}
	if c.Void == VoidReturns {
		return
	}
	pl := planner{plan: into, policy: p, c: c, acks: c.Source.Ack, voidGone: c.Void == VoidGone}
	if pl.voidGone {
		pl.acks = AckNone
	}
	if !Admit(p, c) {
		into.Notes |= NoteOverCap
		pl.add(Step{Do: ActNoRun})
		pl.attemptsExhausted()
	} else {
		pl.logCause()
		pl.planOutcome()
	}
	pl.addFailureLogs()
}

func (pl *planner) planOutcome() {
	switch pl.c.Outcome.Kind {
	case OutcomeAck:
		pl.logNoAcksOnce()
		pl.settle(pl.ackAction())
	case OutcomeDrop:
		pl.logNoAcksOnce()
		pl.settle(pl.dropAction())
	case OutcomeDeadLetter:
		if pl.policy.DeadLetter {
			pl.deadLetter()
			return
		}
		if pl.voidGone || pl.c.Source.Reject != RejectDeadLetters {
			pl.log(LevelWarn, LogRefused)
		}
		pl.settle(pl.rejectAction())
	case OutcomeRetry, OutcomeRetryAfter:
		pl.retry()
	case OutcomeFailFast:
		pl.addVerdict(ActRelease, LogNone)
		pl.add(Step{Do: ActStop, End: true})
	default:
		pl.release()
	}
}

// retry applies the policy. The attempt limit is checked first. With a dead-letter
// destination and no limit, every failure is dead-lettered.
func (pl *planner) retry() {
	p, c := pl.policy, pl.c
	copies := c.Retry.State != RouteNone
	n := c.Attempt.Number(c.Source, copies)
	delayed := c.Outcome.Kind == OutcomeRetryAfter || p.Backoff
	switch {
	case c.Spent, p.MaxAttempts > 0 && n >= uint64(p.MaxAttempts):
		pl.attemptsExhausted()
	case !p.hasLimit() && p.DeadLetter:
		pl.deadLetter()
	case p.Local && c.Retry.Local:
		pl.localRetry(pl.localDelay(delayed))
	case delayed:
		pl.retryAfter(max(c.Outcome.After, 0))
	case p.hasLimit() && copies && c.Source.Counts == CountNone:
		pl.retryAfter(0)
	case p.MaxAttempts > 0:
		pl.requeueOrLog(0)
	default:
		pl.requeueOrLog(c.Floor)
	}
}

func (pl *planner) attemptsExhausted() {
	pl.plan.Notes |= NoteCap
	pl.skipUnsettledLog = true
	if pl.policy.DeadLetter {
		pl.log(LevelWarn, LogCapDead)
		pl.deadLetter()
		return
	}
	pl.log(LevelWarn, LogCapReject)
	pl.settle(pl.rejectAction())
}

// deadLetter stores or publishes a dead letter and then acks the original.
func (pl *planner) deadLetter() {
	if pl.c.Dead.State != RouteOpen {
		pl.dropUnroutable()
		return
	}
	if pl.c.Dead.Store {
		pl.store(TargetDead, 0, LogDouble)
		return
	}
	pl.publish(TargetDead, 0, pl.c.Held)
}

// store moves the message into the journal and then settles it, logging a failed ack with
// code. The host repeats a failed write until shutdown, so the failure branch must not ack.
func (pl *planner) store(t Target, delay time.Duration, code LogCode) {
	i := pl.add(pl.copyStep(ActStore, t, delay))
	pl.addVerdict(pl.ackAction(), code)
	pl.end()
	if pl.voidGone || pl.c.Source.Unsettled == UnsettledLost {
		pl.plan.Steps[i].Else = pl.log(LevelError, LogLost)
	} else {
		pl.plan.Steps[i].Else = pl.log(LevelWarn, LogCopy)
	}
	pl.release()
}

// dropUnroutable drops a message whose destination cannot be published to.
func (pl *planner) dropUnroutable() {
	pl.log(LevelWarn, LogRefused)
	pl.settle(pl.dropAction())
}

// requeueOrLog requeues the message after minDelay. If the source cannot requeue, it
// logs that or relies on the ack timeout.
func (pl *planner) requeueOrLog(minDelay time.Duration) {
	source := &pl.c.Source
	switch {
	case pl.voidGone:
		pl.logUnsettled()
		pl.end()
	case source.Requeue != RequeueNone:
		pl.requeueWithMinDelay(max(minDelay, 0))
	case source.Ack == AckCumulative:
		pl.logUnsettled()
		pl.addVerdict(ActAck, LogNone)
		pl.end()
	case source.Unsettled == UnsettledOnTimeout:
		pl.release()
	default:
		pl.logUnsettled()
		pl.release()
	}
}

// retryAfter plans a retry after wait, as a requeue, a local retry or a copy.
func (pl *planner) retryAfter(wait time.Duration) {
	p, c := pl.policy, pl.c
	source, to := &c.Source, &c.Retry
	counts, copies := source.Counts == CountNative, to.State != RouteNone
	native := !pl.voidGone && (counts || !copies ||
		!p.hasLimit() && source.Requeue == RequeueDelayed && belowLimit(wait, source.MaxDelay))
	switch {
	case native && source.Requeue != RequeueNone:
		pl.requeueLater(wait)
	case counts || !copies:
		// Neither a copy nor a requeue is possible.
		if wait > 0 && !pl.voidGone {
			pl.logDelayIgnored()
		}
		pl.requeueOrLog(0)
	case to.Local:
		pl.localRetry(wait)
	case to.State == RouteRefused:
		pl.dropUnroutable()
	case wait == 0:
		pl.publish(TargetRetry, 0, c.Held)
	case wait < to.Caps.MaxDelay:
		pl.publish(TargetRetry, wait, c.Held)
	case c.Full:
		if held, ok := pl.holdForCopy(wait); ok {
			pl.publish(TargetRetry, 0, held)
		}
	case c.Journal:
		pl.storeAndWait(wait)
	default:
		pl.settleAndWait(wait)
	}
}

// belowLimit reports whether wait is less than limit. A limit of 0 means none.
func belowLimit(wait, limit time.Duration) bool { return limit == 0 || wait < limit }
