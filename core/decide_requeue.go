// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// requeueWithMinDelay requeues after minDelay. It prefers the source's delayed requeue,
// and otherwise holds the delivery first. The delay is shortened if the source's limits
// require it.
func (pl *planner) requeueWithMinDelay(minDelay time.Duration) {
	source := &pl.c.Source
	delayed := source.Requeue == RequeueDelayed
	switch {
	case minDelay == 0:
		pl.requeueNow()
	case delayed && belowLimit(minDelay, source.MaxDelay):
		pl.requeue(minDelay, false, LogNack)
	case pl.canHold(pl.c.Held, minDelay):
		pl.holdAndRequeue(minDelay, false)
	case delayed:
		pl.requeue(pl.maxRequeueDelay(), true, LogNack)
	default:
		pl.holdAndRequeue(pl.remainingHold(pl.c.Held), true)
	}
}

// requeueLater requeues after wait. It prefers the source's delayed requeue, and
// otherwise holds the delivery first. If neither can wait that long, it logs a warning
// and uses the ack timeout or the longest possible delay.
func (pl *planner) requeueLater(wait time.Duration) {
	source := &pl.c.Source
	delayed := source.Requeue == RequeueDelayed
	switch {
	case wait == 0:
		pl.requeueNow()
		return
	case delayed && belowLimit(wait, source.MaxDelay):
		pl.requeue(wait, false, LogNack)
		return
	case pl.canHold(pl.c.Held, wait):
		pl.holdAndRequeue(wait, false)
		return
	}
	pl.logDelayIgnored()
	hold := pl.remainingHold(pl.c.Held)
	switch {
	case source.Unsettled == UnsettledOnTimeout:
		pl.release()
	case delayed && pl.maxRequeueDelay() >= hold:
		pl.requeue(pl.maxRequeueDelay(), true, LogNack)
	default:
		pl.holdAndRequeue(hold, true)
	}
}

// hold adds a hold step if wait is positive. isMax marks wait as the source's maximum.
func (pl *planner) hold(wait time.Duration, isMax bool) {
	if wait > 0 {
		pl.add(Step{Do: ActHold, Delay: wait, Max: isMax})
	}
}

// requeue adds a requeue and ends the plan. isMax marks delay as the source's maximum.
func (pl *planner) requeue(delay time.Duration, isMax bool, code LogCode) {
	pl.addVerdict(ActRequeue, code)
	last := &pl.plan.Steps[pl.plan.N-1]
	last.Delay, last.Max = delay, isMax
	pl.endBranch()
}

func (pl *planner) requeueNow() {
	pl.requeue(0, false, pl.verdictFailureCode())
}

func (pl *planner) holdAndRequeue(wait time.Duration, isMax bool) {
	pl.hold(wait, isMax)
	pl.requeue(0, false, LogNack)
}
