// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// delayWait waits for a retry delay while the delivery stays unacked.
type delayWait struct{ s *Settlement }

// startDelay runs core.ActHold.
func startDelay(s *Settlement) (waits bool) {
	s.waiter.await(delayWait{s}, time.Now().Add(s.run.step.Delay))
	return true
}

func (w delayWait) on(e event) {
	s := w.s
	switch e {
	case alarmRang:
		s.waiter.endWith(core.ResultDone)
	case takenBack:
		s.waiter.endWith(core.ResultStaleReturns)
	case reassigning:
		if s.item.Leaving() {
			s.waiter.endWith(core.ResultCut)
		}
	case draining:
		w.drain()
	case abandoned:
		s.waiter.endWith(core.ResultCut)
	}
}

// drain ends the delay at shutdown if the broker will redeliver the message, or if its copy goes to an
// in-process queue.
func (w delayWait) drain() {
	s, waiting := w.s, w.s.run.copy
	switch {
	case s.item != nil && s.item.Returns(), waiting != nil && waiting.Loopback() && !s.decision.Journal:
		s.waiter.endWith(core.ResultCut)
	case waiting != nil && (waiting.Loopback() || waiting.Retains == core.RetainTransport && s.e.Phase() == Cancelled):
		s.waiter.endWith(core.ResultDone) // store or publish the copy early rather than lose it
	}
}

// listPending reports the delay only if it precedes another try to publish a dead letter.
func (w delayWait) listPending(p Pending, add func(Pending)) {
	if s := w.s; s.run.copy != nil && s.run.fault != nil && s.decision.route() == &s.decision.Dead {
		p.For, p.To, p.Fault = AwaitsDeadLetter, s.decision.Dead.To, s.run.fault
		add(p)
	}
}
