// SPDX-License-Identifier: Apache-2.0

package fate

import "github.com/longshore-go/longshore/core"

// endingsByStage holds the possible endings of each stage, indexed by the party that
// crashes.
type endingsByStage map[core.Stage][core.PartyTargetBroker + 1]core.Ending

// guarantees simulates each party's crash after every step of every plan.
func (e *explainer) guarantees() []core.Guarantee {
	r := endingsByStage{}
	for _, result := range e.outcomes() {
		for _, class := range e.attemptClasses() {
			c, plan, _ := e.decide(result, class)
			path := plan.successPath()
			for done := range len(path) + 1 {
				if stage, ok := stageAfter(path, done); ok {
					r.add(stage, path, done, &c)
				}
			}
		}
	}
	for _, pub := range e.outputs() {
		// Simulate each of the handler's outgoing messages as a copy, because both are
		// published before the original is acked.
		c, plan, _ := e.decide(namedOutcome{outcome: core.Outcome{Kind: core.OutcomeAck}}, attemptClass{})
		c.Retry = *pub.to
		retried := e.source.Ack != core.AckNone || e.declared.Journal && !e.policy.Empty()
		path := append(Path{{Step: Step{Do: ActPublish, To: TargetRetry, Again: retried}}}, plan.successPath()...)
		r.add(core.StageInFlight, path, 0, &c)
		for i := range path {
			r.add(core.StageOutput, path, i+1, &c)
		}
	}
	var out []core.Guarantee
	for party := core.PartyHost; party <= core.PartyTargetBroker; party++ {
		for _, stage := range []core.Stage{core.StageInFlight, core.StageRetryWaiting, core.StageRetrySent, core.StageDeadLetter, core.StageOutput} {
			if ending := r[stage][party]; ending != 0 {
				out = append(out, core.Guarantee{
					Crash: party, Stage: stage, MayLose: ending&core.EndingLost != 0, MayDuplicate: ending&core.EndingDoubled != 0,
				})
			}
		}
	}
	return out
}

// stageAfter returns the stage of a message once the given number of steps of path have
// run. It returns false if the host has finished with the message.
func stageAfter(path Path, done int) (core.Stage, bool) {
	stage := core.StageInFlight
	for _, d := range path[:done] {
		switch s := d.Step; {
		case s.To == TargetDead:
			stage = core.StageDeadLetter
		case s.Delay > 0 && s.Do != ActPublishLater, s.Do.isVerdict() && path.has(ActPublishLater):
			stage = core.StageRetryWaiting
		case s.To == TargetRetry, s.Do == ActRequeue:
			stage = core.StageRetrySent
		case s.Do.isVerdict() && stage == core.StageInFlight:
			return "", false
		}
	}
	return stage, true
}

// add records the effect of each party crashing once the given number of steps of path
// have run.
func (r endingsByStage) add(stage core.Stage, path Path, done int, c *Case) {
	endings := r[stage]
	state := stateAfter(path, done, c)
	for party := core.PartyHost; party <= core.PartyTargetBroker; party++ {
		crashed := crashSetOf(party, state.destination)
		endings[party] |= EndingOf(path, done, party, c) | state.riskAfterRequeueOrPublish(stage, crashed)
		if done > 0 {
			endings[party] |= state.lostReceiptRisk(path[done-1].Step, crashed)
		}
	}
	r[stage] = endings
}

// lostReceiptRisk returns the possible ending if the destination's plugin or broker
// crashes during step s. The receipt is then lost, so the host cannot tell whether the
// publish succeeded. It returns 0 if that adds no risk.
func (m *messageState) lostReceiptRisk(s Step, crashed crashSet) core.Ending {
	publishes := s.Do == ActPublish || s.Do == ActPublishLater
	switch {
	case !publishes, crashed.host, !crashed.targetPlugin && !crashed.targetBroker:
		return 0
	case !s.Again:
		return core.EndingLost
	case m.destination.Caps.Dedups:
		return 0
	default:
		return core.EndingDoubled
	}
}

// riskAfterRequeueOrPublish returns the possible ending if the crash comes after a
// requeue or a confirmed publish, or 0 if there is no risk. [EndingOf] does not cover that
// period.
func (m *messageState) riskAfterRequeueOrPublish(stage core.Stage, crashed crashSet) core.Ending {
	s := &m.c.Source
	retry := stage == core.StageRetrySent || stage == core.StageRetryWaiting
	sourceLosesUnacked := s.Unsettled == core.UnsettledLost && (crashed.sourcePlugin || crashed.sourceBroker)
	switch {
	case m.verdict == verdictRequeued && sourceLosesUnacked:
		return core.EndingLost
	case m.stored && m.destination.Local && crashed.host:
		return core.EndingDoubled // a local retry may have succeeded just before its journal row could be deleted
	case !m.sent:
		return 0
	case m.stored && crashed.host:
		return core.EndingDoubled // the copy may have been handled before its row is deleted
	case m.stored:
		return 0
	case m.destination.Own && crashed.sourceBroker && !s.Durable,
		retry && m.destination.Own && sourceLosesUnacked,
		retry && m.destination.Caps.Retains == core.RetainNothing && (crashed.targetPlugin || crashed.targetBroker):
		return core.EndingLost
	default:
		return 0
	}
}
