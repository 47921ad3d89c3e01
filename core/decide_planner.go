// SPDX-License-Identifier: Apache-2.0

package core

import "time"

const (
	// minDelayStart is the minimum delay before the second redelivery. It doubles for
	// each later one, up to minDelayCap.
	minDelayStart = 50 * time.Millisecond
	// minDelayCap is the largest minimum delay. It is also the hold before a requeue
	// after a failed publish, if the source cannot delay requeues.
	minDelayCap = time.Second
	// requeueDelayCap limits a requeue that uses the source's maximum delay.
	requeueDelayCap = time.Minute
	// marginDivisor leaves a tenth of a source's limit unused, so that the verdict
	// arrives before the source's own timer fires.
	marginDivisor = 10
)

// Floor returns the minimum delay before a requeue when there is no attempt limit:
// 0 for the first redelivery, then 50ms, doubling up to 1s. returns is the number
// of redeliveries, including the upcoming one.
func Floor(returns uint32) time.Duration {
	if returns < 2 {
		return 0
	}
	if returns-2 >= 5 {
		return minDelayCap
	}
	return min(minDelayCap, minDelayStart<<(returns-2))
}

// planner builds a Plan. Its methods append steps; they do not execute them.
type planner struct {
	plan             *Plan
	policy           *Policy
	c                *Case
	acks             AckMode // the source's ack mode, or AckNone if voidGone
	voidGone         bool    // the delivery is VoidGone, so no verdict is sent
	skipUnsettledLog bool    // omit L-UNS, because a decode error or the attempt limit is already logged

	// failureSteps lists, for each kind of failure, the verdict steps that jump to its
	// log step. failureCounts holds the lengths of the lists.
	failureSteps  [3][3]uint8
	failureCounts [3]uint8
}

// Kinds of verdict failure. Each has one shared log step at the end of the plan.
const (
	failureUnsettled = iota
	failureDuplicate
	failureNack
)

func (pl *planner) add(s Step) uint8 {
	i := pl.plan.N
	pl.plan.Steps[i] = s
	pl.plan.N++
	return i
}

func (pl *planner) log(level LogLevel, code LogCode) uint8 {
	return pl.add(Step{Do: ActLog, Level: level, Code: code})
}

func (pl *planner) logCause() {
	o := &pl.c.Outcome
	switch o.Cause {
	case CauseError:
		// An error from a handler that the host has canceled is not the handler's
		// fault.
		if o.Kind != OutcomeLeave {
			pl.log(LevelWarn, LogError)
		}
	case CausePanic:
		pl.log(LevelError, LogPanic)
	case CauseUndecodable:
		pl.add(Step{Do: ActNoRun})
		pl.log(LevelWarn, LogDecode)
		pl.skipUnsettledLog = true
	case CauseReplyFailed:
		pl.log(LevelWarn, LogReply)
	default:
	}
	if o.Kind == OutcomeFailFast {
		pl.log(LevelError, LogFailFast)
	}
}

func (pl *planner) logNoAcksOnce() {
	if pl.acks == AckNone && !pl.voidGone && !pl.skipUnsettledLog {
		pl.log(LevelWarnOnce, LogUnsettled)
	}
}

// logUnsettled warns that the source cannot apply the outcome.
func (pl *planner) logUnsettled() {
	if !pl.skipUnsettledLog {
		pl.log(LevelWarn, LogUnsettled)
	}
}

func (pl *planner) unsettledCode() LogCode {
	if pl.skipUnsettledLog {
		return LogNone
	}
	return LogUnsettled
}

func (pl *planner) logDelayIgnored() {
	pl.plan.Notes |= NoteDelay
	pl.log(LevelWarn, LogDelay)
}

// ackAction returns ActAck, or ActRelease if the source has no acks.
func (pl *planner) ackAction() Action {
	if pl.acks == AckNone {
		return ActRelease
	}
	return ActAck
}

// dropAction returns the verdict that discards a message without dead-lettering it.
func (pl *planner) dropAction() Action {
	if pl.acks != AckNone && pl.c.Source.Reject == RejectDrops {
		return ActReject
	}
	return pl.ackAction()
}

// rejectAction returns the verdict that removes a message permanently. The source may
// move it to its own dead-letter queue.
func (pl *planner) rejectAction() Action {
	if pl.acks != AckNone && pl.c.Source.Reject != RejectNone {
		return ActReject
	}
	return pl.ackAction()
}

// settle adds a final verdict and the log step for its failure.
func (pl *planner) settle(a Action) {
	pl.addVerdict(a, pl.unsettledCode())
	pl.end()
}

func (pl *planner) release() {
	pl.addVerdict(ActRelease, LogNone)
	pl.end()
}

// addVerdict adds a verdict whose failure is logged with code. It adds nothing for a
// VoidGone delivery.
func (pl *planner) addVerdict(a Action, code LogCode) {
	if pl.voidGone {
		return
	}
	i := pl.add(Step{Do: a})
	if a != ActRelease {
		pl.onFailure(i, code)
	}
}

// end marks the most recent step as the end of its branch.
func (pl *planner) end() {
	if pl.plan.N > 0 {
		pl.plan.Steps[pl.plan.N-1].End = true
	}
}

// onFailure records that code must be logged if the verdict at index i fails. See
// addFailureLogs.
func (pl *planner) onFailure(i uint8, code LogCode) {
	var t int
	switch code {
	case LogUnsettled:
		t = failureUnsettled
	case LogDouble:
		t = failureDuplicate
	case LogNack:
		t = failureNack
	default:
		return
	}
	pl.failureSteps[t][pl.failureCounts[t]] = i
	pl.failureCounts[t]++
}

// addFailureLogs appends one log step for each kind of verdict failure, and points the
// Else of those verdicts at it.
func (pl *planner) addFailureLogs() {
	for t, code := range [...]LogCode{LogUnsettled, LogDouble, LogNack} {
		n := pl.failureCounts[t]
		if n == 0 {
			continue
		}
		i := pl.log(LevelWarn, code)
		pl.plan.Steps[i].End = true
		for _, v := range pl.failureSteps[t][:n] {
			pl.plan.Steps[v].Else = i
		}
	}
}

// canHold reports whether a delivery of age held can stay unacked for wait longer.
func (pl *planner) canHold(held, wait time.Duration) bool {
	source := &pl.c.Source
	return source.MaxHold == 0 || source.Extend || pl.voidGone || wait < source.MaxHold-held
}

// remainingHold returns how much longer a delivery of age held can stay unacked under a
// fixed ack timeout.
func (pl *planner) remainingHold(held time.Duration) time.Duration {
	source := &pl.c.Source
	return max(withMargin(source.MaxHold)-held, 0)
}

func (pl *planner) maxRequeueDelay() time.Duration {
	m := pl.c.Source.MaxDelay
	if m == 0 {
		return requeueDelayCap
	}
	return min(withMargin(m), requeueDelayCap)
}

func withMargin(limit time.Duration) time.Duration {
	return limit / marginDivisor * (marginDivisor - 1)
}
