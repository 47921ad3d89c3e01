// SPDX-License-Identifier: Apache-2.0

package fate

import "time"

// localDelay returns the delay of a local retry. If no delay was requested and attempts
// are unlimited, it returns the minimum retry delay, which prevents a tight loop.
func (pl *planner) localDelay(requested bool) time.Duration {
	switch {
	case requested:
		return max(pl.c.Outcome.After, 0)
	case pl.policy.MaxAttempts > 0:
		return 0
	default:
		return max(pl.c.Floor, 0)
	}
}

// localRetry plans a retry that the host delivers itself, from the journal or else from
// memory.
func (pl *planner) localRetry(wait time.Duration) {
	if pl.c.Retry.Store {
		pl.store(TargetRetry, wait, pl.verdictFailureCode())
		return
	}
	if !pl.canStayUnacked(pl.c.Held, wait) {
		pl.logDelayIgnored() // warn that the ack timeout will expire before the delay does
	}
	pl.add(Step{Do: ActRedeliver, Delay: wait, End: true})
}
