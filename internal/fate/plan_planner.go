// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

const (
	// firstMinDelay is the minimum delay before the second redelivery. It doubles for
	// each later one, up to largestMinDelay.
	firstMinDelay = 50 * time.Millisecond
	// largestMinDelay is the limit to which the minimum delay grows. It is also how
	// long a delivery waits to be requeued after a failed publish, if the source cannot
	// delay requeues itself.
	largestMinDelay = time.Second
	// longestRequeueDelay is the longest delay used when a plan asks for the source's
	// maximum requeue delay.
	longestRequeueDelay = time.Minute
	// marginDivisor leaves a tenth of a source's limit unused, so that the verdict
	// arrives before the source's own timer fires.
	marginDivisor = 10
)

// Floor returns the minimum delay before a requeue when there is no attempt limit: 0
// for the first redelivery, then 50ms, doubling up to 1s. The argument counts the
// message's redeliveries, including the upcoming one.
func Floor(returns uint32) time.Duration {
	if returns < 2 {
		return 0
	}
	if returns-2 >= 5 {
		return largestMinDelay
	}
	return min(largestMinDelay, firstMinDelay<<(returns-2))
}

// planner builds a Plan. Its methods append steps; they do not execute them.
type planner struct {
	plan                *Plan
	policy              *Policy
	c                   *Case
	ackMode             core.AckMode // the source's ack mode, or AckNone if voidedPermanently is set
	voidedPermanently   bool         // the delivery is void and will not be redelivered, so no verdict is sent
	skipCannotSettleLog bool         // omit logCannotSettle's warning, because a decode error or the attempt limit is already logged

	// failureSteps lists, for each kind of failure, the indexes of the verdict steps
	// that can fail that way. failureCounts holds the lengths of the lists.
	failureSteps  [3][3]uint8
	failureCounts [3]uint8
}

// The kinds of verdict failure: the verdict could not be applied, the ack failed after
// a copy was made, or a requeue failed. Each kind has one shared log step at the end of
// the plan.
const (
	failureCannotSettle = iota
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
	case core.CauseError:
		// OutcomeLeave means that the host canceled the handler, so its error is
		// expected and is not logged.
		if o.Kind != core.OutcomeLeave {
			pl.log(LevelWarn, LogError)
		}
	case core.CausePanic:
		pl.log(LevelError, LogPanic)
	case core.CauseUndecodable:
		pl.add(Step{Do: ActNoRun})
		pl.log(LevelWarn, LogDecode)
		pl.skipCannotSettleLog = true
	case core.CauseReplyFailed:
		pl.log(LevelWarn, LogReply)
	default:
	}
	if o.Kind == core.OutcomeFailFast {
		pl.log(LevelError, LogFailFast)
	}
}

func (pl *planner) warnOnceIfNoAcks() {
	if pl.ackMode == core.AckNone && !pl.voidedPermanently && !pl.skipCannotSettleLog {
		pl.log(LevelWarnOnce, LogUnsettled)
	}
}

// logCannotSettle warns that the source cannot apply the outcome.
func (pl *planner) logCannotSettle() {
	if !pl.skipCannotSettleLog {
		pl.log(LevelWarn, LogUnsettled)
	}
}

func (pl *planner) verdictFailureCode() LogCode {
	if pl.skipCannotSettleLog {
		return LogNone
	}
	return LogUnsettled
}

func (pl *planner) logDelayIgnored() {
	pl.plan.Notes |= NoteDelay
	pl.log(LevelWarn, LogDelay)
}

// ackAction returns ActAck, or ActRelease if the source has no acks.
func (pl *planner) ackAction() Act {
	if pl.ackMode == core.AckNone {
		return ActRelease
	}
	return ActAck
}

// dropAction returns the verdict that discards a message without dead-lettering it.
func (pl *planner) dropAction() Act {
	if pl.ackMode != core.AckNone && pl.c.Source.Reject == core.RejectDrops {
		return ActReject
	}
	return pl.ackAction()
}

// rejectAction returns the verdict that removes a message permanently. The source may
// move it to its own dead-letter queue.
func (pl *planner) rejectAction() Act {
	if pl.ackMode != core.AckNone && pl.c.Source.Reject != core.RejectNone {
		return ActReject
	}
	return pl.ackAction()
}

// settle adds a final verdict and the log step for its failure.
func (pl *planner) settle(a Act) {
	pl.addVerdict(a, pl.verdictFailureCode())
	pl.endBranch()
}

func (pl *planner) release() {
	pl.addVerdict(ActRelease, LogNone)
	pl.endBranch()
}

// addVerdict adds a verdict step. If the verdict fails, the plan logs the given code. A
// delivery that is permanently void gets no verdict step.
func (pl *planner) addVerdict(a Act, code LogCode) {
	if pl.voidedPermanently {
		return
	}
	i := pl.add(Step{Do: a})
	if a != ActRelease {
		pl.logOnFailure(i, code)
	}
}

// endBranch marks the most recent step as the end of its branch.
func (pl *planner) endBranch() {
	if pl.plan.N > 0 {
		pl.plan.Steps[pl.plan.N-1].End = true
	}
}

// logOnFailure records that the given code must be logged if the verdict at index i
// fails. addFailureLogs adds the log step later.
func (pl *planner) logOnFailure(i uint8, code LogCode) {
	var kind int
	switch code {
	case LogUnsettled:
		kind = failureCannotSettle
	case LogDouble:
		kind = failureDuplicate
	case LogNack:
		kind = failureNack
	default:
		return
	}
	pl.failureSteps[kind][pl.failureCounts[kind]] = i
	pl.failureCounts[kind]++
}

// addFailureLogs appends one log step for each kind of verdict failure. It sets Else in
// each verdict step that can fail that way to the index of the log step.
func (pl *planner) addFailureLogs() {
	for kind, code := range [...]LogCode{LogUnsettled, LogDouble, LogNack} {
		n := pl.failureCounts[kind]
		if n == 0 {
			continue
		}
		i := pl.log(LevelWarn, code)
		pl.plan.Steps[i].End = true
		for _, v := range pl.failureSteps[kind][:n] {
			pl.plan.Steps[v].Else = i
		}
	}
}

// canStayUnacked reports whether a delivery of the given age can wait for the given
// time without reaching the ack timeout.
func (pl *planner) canStayUnacked(age, wait time.Duration) bool {
	source := &pl.c.Source
	return source.MaxHold == 0 || source.Extend || pl.voidedPermanently || wait < source.MaxHold-age
}

// timeUntilAckDeadline returns how much longer a delivery of the given age can stay
// unacked, if the ack timeout cannot be extended. It leaves a safety margin.
func (pl *planner) timeUntilAckDeadline(age time.Duration) time.Duration {
	source := &pl.c.Source
	return max(subtractMargin(source.MaxHold)-age, 0)
}

func (pl *planner) maxRequeueDelay() time.Duration {
	m := pl.c.Source.MaxDelay
	if m == 0 {
		return longestRequeueDelay
	}
	return min(subtractMargin(m), longestRequeueDelay)
}

func subtractMargin(limit time.Duration) time.Duration {
	return limit / marginDivisor * (marginDivisor - 1)
}
