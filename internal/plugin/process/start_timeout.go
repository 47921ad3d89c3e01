// SPDX-License-Identifier: Apache-2.0

package process

import (
	"context"
	"time"
)

const timeoutTicks = 20

// withActiveTimeout is like context.WithTimeoutCause, but does not count time during
// which the host is suspended. A healthy plugin therefore does not time out when the
// host resumes.
func withActiveTimeout(ctx context.Context, timeout time.Duration, cause error) (context.Context, context.CancelFunc) {
	timeoutCtx, cancel := context.WithCancelCause(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		interval := max(timeout/timeoutTicks, time.Millisecond)
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		last, elapsed := time.Now(), time.Duration(0)
		for elapsed < timeout {
			select {
			case <-timeoutCtx.Done():
				return
			case <-ticker.C:
			}
			now := time.Now()
			elapsed += min(now.Sub(last), 2*interval)
			last = now
		}
		cancel(cause)
	}()
	return timeoutCtx, func() {
		cancel(context.Canceled)
		<-ended
	}
}
