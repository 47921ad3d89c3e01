// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// localDelay returns the delay of a retry under Policy.Local. Without a requested delay
// or an attempt limit, it applies the minimum retry delay to prevent a tight loop.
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
		pl.store(TargetRetry, wait, pl.unsettledCode())
		return
	}
	if !pl.canHold(pl.c.Held, wait) {
		pl.logDelayIgnored() // the ack timeout expires first
	}
	pl.add(Step{Do: ActRedeliver, Delay: wait, End: true})
}
