// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"math"
	"time"

	"github.com/longshore-go/longshore/core"
)

// saturatingIncrement returns n + 1, or n if that would overflow.
func saturatingIncrement(n uint64) uint64 {
	if n+1 == 0 {
		return n
	}
	return n + 1
}

// Admit reports whether the handler may run. Call it before decoding; it ignores
// c.Outcome. It returns false if the source's delivery count exceeds the attempt
// limit. In that case, skip the handler and execute the plan from [BuildPlan].
func Admit(p *Policy, c *Case) bool {
	return c.Source.Counts != core.CountNative || !p.rules().IsOver(uint64(c.Attempt.Native))
}

// BuildPlan builds the plan for the case c under the policy p, and writes it to dst.
// It is a pure function and does not allocate.
func BuildPlan(p *Policy, c *Case, dst *Plan) {
	*dst = Plan{}
	if c.Void == VoidReturns {
		return
	}
	pl := planner{plan: dst, policy: p, c: c, ackMode: c.Source.Ack, voidedPermanently: c.Void == VoidGone}
	if pl.voidedPermanently {
		pl.ackMode = core.AckNone
	}
	if !Admit(p, c) {
		dst.Notes |= NoteOverCap
		pl.add(Step{Do: ActNoRun})
		pl.planAttemptsExhausted()
	} else {
		pl.logCause()
		pl.planOutcome()
	}
	pl.addFailureLogs()
}

func (pl *planner) planOutcome() {
	switch pl.c.Outcome.Kind {
	case core.OutcomeAck:
		pl.warnOnceIfNoAcks()
		pl.settle(pl.ackAction())
	case core.OutcomeDrop:
		pl.warnOnceIfNoAcks()
		pl.settle(pl.dropAction())
	case core.OutcomeDeadLetter:
		if pl.policy.DeadLetter {
			pl.deadLetter()
			return
		}
		if pl.mustStop() {
			pl.stop()
			return
		}
		if pl.voidedPermanently || pl.c.Source.Reject != core.RejectDeadLetters {
			pl.log(LevelWarn, LogRefused)
		}
		pl.settle(pl.rejectAction())
	case core.OutcomeRetry, core.OutcomeRetryAfter:
		pl.retry()
	case core.OutcomeFailFast:
		pl.addVerdict(ActRelease, LogNone)
		pl.add(Step{Do: ActStop, End: true})
	default:
		pl.release()
	}
}

// rules returns the policy's limits, for package fate to apply.
func (p *Policy) rules() *Rules {
	rules := &Rules{MaxAttempts: p.MaxAttempts, DeadLetter: p.DeadLetter}
	if p.Elapsed {
		rules.MaxElapsed = math.MaxInt64 // a placeholder; Case.Spent says whether the time limit has passed
	}
	return rules
}

// fateOf decides whether a message whose handler asked for a retry is retried or given up.
func fateOf(p *Policy, c *Case) Fate {
	failure := Failure{Attempt: c.Attempt.Number(c.Source, c.Retry.State != RouteNone)}
	if c.Spent {
		failure.Blame = BlamePermanent
	}
	return Decide(p.rules(), &Source{}, &failure)
}

// neverRetries reports whether the policy dead-letters every failure.
func (p *Policy) neverRetries() bool { return fateOf(p, &Case{}).Reason == NoRetries }

// retry plans the steps for a retry outcome.
func (pl *planner) retry() {
	p, c := pl.policy, pl.c
	hasRetryRoute := c.Retry.State != RouteNone
	delayed := c.Outcome.Kind == core.OutcomeRetryAfter || p.Backoff
	switch f := fateOf(p, c); {
	case f.Reason == NoRetries:
		pl.deadLetter()
	case f.Action == GiveUp:
		pl.planAttemptsExhausted()
	case p.Local && c.Retry.Local:
		pl.localRetry(pl.localDelay(delayed))
	case delayed:
		pl.retryAfter(max(c.Outcome.After, 0))
	case hasRetryRoute && whyNackFails(p, &c.Source, false, 0) != "":
		pl.retryAfter(0)
	case p.MaxAttempts > 0:
		pl.requeueOrLog(0)
	default:
		pl.requeueOrLog(c.Floor)
	}
}

func (pl *planner) planAttemptsExhausted() {
	pl.plan.Notes |= NoteCap
	pl.skipCannotSettleLog = true
	if pl.policy.DeadLetter {
		pl.log(LevelWarn, LogCapDead)
		pl.deadLetter()
		return
	}
	if pl.mustStop() {
		pl.stop()
		return
	}
	pl.log(LevelWarn, LogCapReject)
	pl.settle(pl.rejectAction())
}

// mustStop reports whether giving up on a message without a dead-letter destination stops the host.
func (pl *planner) mustStop() bool {
	return pl.policy.Lossless && pl.c.Source.Reject != core.RejectDeadLetters
}

// stop shuts down the host. That step precedes the verdict, so that no later message starts meanwhile.
func (pl *planner) stop() {
	pl.log(LevelError, LogFailFast)
	pl.add(Step{Do: ActStop})
	pl.release()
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

// store moves the message into the journal and then acks it. A failed ack is logged
// with the given code. The host repeats a failed journal write until shutdown. If the
// write still fails, the message is not stored, so the plan releases it instead of
// acking it.
func (pl *planner) store(target Target, delay time.Duration, code LogCode) {
	i := pl.add(pl.copyStep(ActStore, target, delay))
	pl.addVerdict(pl.ackAction(), code)
	pl.endBranch()
	if pl.voidedPermanently || pl.c.Source.Unsettled == core.UnsettledLost {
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

// requeueOrLog requeues the message after minDelay. If the source cannot requeue but
// redelivers after an ack timeout, the plan releases the message and relies on that
// timeout. Otherwise the plan warns that the retry is not possible.
func (pl *planner) requeueOrLog(minDelay time.Duration) {
	source := &pl.c.Source
	neverReturns := source.Requeue == core.RequeueNone && (source.Ack == core.AckCumulative || source.Unsettled == core.UnsettledLost)
	switch {
	case pl.policy.Lossless && (neverReturns || pl.voidedPermanently):
		pl.planAttemptsExhausted()
	case pl.voidedPermanently:
		pl.logCannotSettle()
		pl.endBranch()
	case source.Requeue != core.RequeueNone:
		pl.requeueWithMinDelay(max(minDelay, 0))
	case source.Ack == core.AckCumulative:
		pl.logCannotSettle()
		pl.addVerdict(ActAck, LogNone)
		pl.endBranch()
	case source.Unsettled == core.UnsettledOnTimeout:
		pl.release()
	default:
		pl.logCannotSettle()
		pl.release()
	}
}

// retryAfter plans a retry with the given delay, as a requeue, a local retry or a copy.
func (pl *planner) retryAfter(wait time.Duration) {
	p, c := pl.policy, pl.c
	source, to := &c.Source, &c.Retry
	sourceCounts, hasRetryRoute := source.Counts == core.CountNative, to.State != RouteNone
	preferRequeue := !pl.voidedPermanently && (!hasRetryRoute || whyNackFails(p, source, true, wait) == "")
	keepsUnacked := p.Lossless && !c.Journal && pl.ackMode != core.AckNone
	switch {
	case preferRequeue && source.Requeue != core.RequeueNone:
		pl.requeueLater(wait)
	case sourceCounts || !hasRetryRoute:
		// Neither a copy nor a requeue is possible, so retry without the delay.
		if wait > 0 && !pl.voidedPermanently {
			pl.logDelayIgnored()
		}
		pl.requeueOrLog(0)
	case to.Local:
		pl.localRetry(wait)
	case to.State == RouteRefused && p.Lossless:
		pl.planAttemptsExhausted()
	case to.State == RouteRefused:
		pl.dropUnroutable()
	case wait == 0:
		pl.publish(TargetRetry, 0, c.Held)
	case wait < to.Caps.MaxDelay:
		pl.publish(TargetRetry, wait, c.Held)
	case c.Full, keepsUnacked:
		if age, ok := pl.waitBeforePublish(wait); ok {
			pl.publish(TargetRetry, 0, age)
		}
	case c.Journal:
		pl.storeThenPublishLater(wait)
	default:
		pl.ackThenPublishLater(wait)
	}
}

// belowLimit reports whether wait is less than limit. A limit of 0 means none.
func belowLimit(wait, limit time.Duration) bool { return limit == 0 || wait < limit }
