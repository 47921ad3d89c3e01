// SPDX-License-Identifier: Apache-2.0

package core

import "time"

// localDelay returns the delay of a retry under Policy.Local. Like a requeue, it has a
// minimum if nothing else keeps a failing message from spinning.
func (d *draft) localDelay(asked bool) time.Duration {
	switch {
	case asked:
		return max(d.c.Outcome.After, 0)
	case d.policy.MaxAttempts > 0:
		return 0
	default:
		return max(d.c.Floor, 0)
	}
}

// local writes a retry that the host delivers itself: from the journal, or else in place.
func (d *draft) local(wait time.Duration) {
	if d.c.Retry.Store {
		d.store(TargetRetry, wait, d.unsettledCode())
		return
	}
	if !d.fits(d.c.Held, wait) {
		d.late() // the source takes the message back first
	}
	d.add(Step{Do: ActRedeliver, Delay: wait, End: true})
}
