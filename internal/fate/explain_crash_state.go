// SPDX-License-Identifier: Apache-2.0

package fate

import "github.com/longshore-go/longshore/core"

// verdictState is the state of a delivery at its source.
type verdictState uint8

const (
	verdictPending     verdictState = iota // no verdict yet
	verdictSettled                         // acked or rejected
	verdictRequeued                        // requeued at the source
	verdictReleased                        // released, or the verdict failed; the source treats it as unacked
	verdictVoidReturns                     // void, and will be redelivered
	verdictVoidGone                        // void, and will not be redelivered
)

// messageState is the state of a message after some steps of its plan.
type messageState struct {
	c                    *Case
	needsAnotherDelivery bool // the message must still be retried or dead-lettered
	verdict              verdictState
	delayed              bool   // the requeue has a delay
	destination          *Route // the copy's destination; nil if there is no copy
	sent                 bool   // the copy was published
	maybeSent            bool   // a publish had an unknown result
	resent               bool   // a publish succeeded after one with an unknown result
	stored               bool   // the copy has a journal row
	parked               bool
	retriesInMemory      bool // the host keeps the delivery for a local retry
	publishFailed        bool // the publish failed
	lost                 bool // the copy was logged as lost
	finished             bool // all steps have run
}

// stateAfter simulates the given number of steps of path. It reads the remaining steps
// only to find the copy's destination and whether the message needs another delivery.
func stateAfter(path []Done, done int, c *Case) *messageState {
	m := &messageState{c: c, needsAnotherDelivery: needsAnotherDelivery(path, c), finished: done >= len(path)}
	switch c.Void {
	case VoidReturns:
		m.verdict = verdictVoidReturns
	case VoidGone:
		m.verdict = verdictVoidGone
	default:
	}
	for i := range path {
		s := &path[i].Step
		if s.To != TargetNone {
			m.destination = c.route(s.To)
		}
		m.retriesInMemory = m.retriesInMemory || s.Do == ActRedeliver
		if i < done {
			m.applyStep(s, path[i].Result)
		}
	}
	return m
}

// needsAnotherDelivery reports whether the message must be retried or dead-lettered.
// The policy can override the handler's outcome, so the plan's steps take precedence
// over that outcome.
func needsAnotherDelivery(path []Done, c *Case) bool {
	for i := range path {
		s := &path[i].Step
		switch {
		case s.To != TargetNone, s.Do == ActRequeue, s.Do == ActRedeliver:
			return true
		case s.Code == LogCapReject, s.Code == LogRefused:
			return false
		}
	}
	switch c.Outcome.Kind {
	case core.OutcomeAck, core.OutcomeDrop, core.OutcomeDeadLetter:
		return false
	default:
		return true
	}
}

func (m *messageState) applyStep(s *Step, result Result) {
	if result == ResultStaleReturns && m.verdict == verdictPending {
		m.verdict = verdictVoidReturns
		return
	}
	done := result == ResultDone
	switch s.Do {
	case ActAck, ActReject, ActRelease, ActRequeue:
		m.applyVerdict(s, result)
	case ActPublish, ActPublishLater:
		switch {
		case done:
			m.sent, m.resent, m.maybeSent = true, m.maybeSent, false
		case result == ResultUnknown && !s.Again:
			m.sent, m.maybeSent = true, true
		case result == ResultUnknown:
			m.maybeSent = true
		default:
			m.publishFailed = true
		}
	case ActStore:
		m.stored = done
	case ActForget:
		m.stored = m.stored && !done
	case ActPark:
		m.parked = done
		m.stored = m.stored && !done
	case ActLog:
		m.lost = m.lost || s.Code == LogLost
	default:
	}
}

// applyVerdict updates the state for a verdict. Only the first verdict counts.
func (m *messageState) applyVerdict(s *Step, result Result) {
	if m.verdict != verdictPending {
		return
	}
	switch {
	case s.Do == ActRelease, result == ResultFailed, result == ResultCut:
		m.verdict = verdictReleased
	case result == ResultStaleGone:
		m.verdict = verdictVoidGone
	case s.Do == ActRequeue:
		m.verdict, m.delayed = verdictRequeued, s.Delay > 0
	default:
		m.verdict = verdictSettled
	}
}
