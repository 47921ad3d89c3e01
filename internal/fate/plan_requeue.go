// SPDX-License-Identifier: Apache-2.0

package fate

import (
	"time"

	"github.com/longshore-go/longshore/core"
)

// requeueWithMinDelay requeues after minDelay. It prefers the source's delayed requeue.
// Otherwise the delivery waits unacked before an immediate requeue. The delay is
// shortened if the source's limits require it.
func (pl *planner) requeueWithMinDelay(minDelay time.Duration) {
	source := &pl.c.Source
	delayed := source.Requeue == core.RequeueDelayed
	switch {
	case minDelay == 0:
		pl.requeueNow()
	case delayed && belowLimit(minDelay, source.MaxDelay):
		pl.requeue(minDelay, false, LogNack)
	case pl.canStayUnacked(pl.c.Held, minDelay):
		pl.waitAndRequeue(minDelay, false)
	case delayed:
		pl.requeue(pl.maxRequeueDelay(), true, LogNack)
	default:
		pl.waitAndRequeue(pl.timeUntilAckDeadline(pl.c.Held), true)
	}
}

// requeueLater requeues after the given wait. It prefers the source's delayed requeue.
// Otherwise the delivery waits unacked before an immediate requeue. If neither can wait
// that long, it logs a warning and uses the ack timeout or the longest possible delay.
func (pl *planner) requeueLater(wait time.Duration) {
	source := &pl.c.Source
	delayed := source.Requeue == core.RequeueDelayed
	switch {
	case wait == 0:
		pl.requeueNow()
		return
	case delayed && belowLimit(wait, source.MaxDelay):
		pl.requeue(wait, false, LogNack)
		return
	case pl.canStayUnacked(pl.c.Held, wait):
		pl.waitAndRequeue(wait, false)
		return
	}
	pl.logDelayIgnored()
	maxWait := pl.timeUntilAckDeadline(pl.c.Held)
	switch {
	case source.Unsettled == core.UnsettledOnTimeout:
		pl.release()
	case delayed && pl.maxRequeueDelay() >= maxWait:
		pl.requeue(pl.maxRequeueDelay(), true, LogNack)
	default:
		pl.waitAndRequeue(maxWait, true)
	}
}

// waitUnacked adds a step that keeps the delivery unacked for the given time, if it is
// positive. isMax means that this is the longest wait that the source allows.
func (pl *planner) waitUnacked(wait time.Duration, isMax bool) {
	if wait > 0 {
		pl.add(Step{Do: ActHold, Delay: wait, Max: isMax})
	}
}

// requeue adds a requeue and ends the plan. isMax means that the delay is the longest
// that the source allows.
func (pl *planner) requeue(delay time.Duration, isMax bool, code LogCode) {
	pl.addVerdict(ActRequeue, code)
	last := &pl.plan.Steps[pl.plan.N-1]
	last.Delay, last.Max = delay, isMax
	pl.endBranch()
}

func (pl *planner) requeueNow() {
	pl.requeue(0, false, pl.verdictFailureCode())
}

func (pl *planner) waitAndRequeue(wait time.Duration, isMax bool) {
	pl.waitUnacked(wait, isMax)
	pl.requeue(0, false, LogNack)
}
