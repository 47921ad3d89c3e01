// SPDX-License-Identifier: Apache-2.0

// Package wait provides a sleep that a context can cancel.
package wait

import (
	"context"
	"time"
)

// For sleeps for d. It reports false if ctx ends first.
func For(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
