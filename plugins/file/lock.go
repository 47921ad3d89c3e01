// SPDX-License-Identifier: Apache-2.0

package file

import (
	"context"
	"time"
)

const (
	// lockWait is how long to wait for a lock. When a host is killed, its plugin exits
	// and releases its locks within a second.
	lockWait          = 2 * time.Second
	lockRetryInterval = 5 * time.Millisecond
)

// retryWhileLocked repeats the callback while it reports that a lock is held, for at
// most lockWait. It uses at most half of the time that ctx has left, so that the caller
// can still report who holds the lock.
func retryWhileLocked(ctx context.Context, try func() (locked bool)) {
	wait := lockWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	pause := time.NewTicker(lockRetryInterval)
	defer pause.Stop()
	// Make the last attempt after the deadline, in case this process was stalled.
	for end, isLastTry := time.Now().Add(wait), false; try() && !isLastTry; isLastTry = !time.Now().Before(end) {
		select {
		case <-pause.C:
		case <-ctx.Done():
			return
		}
	}
}
