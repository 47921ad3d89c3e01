// SPDX-License-Identifier: Apache-2.0

package middleware

import (
	"context"
	"fmt"

	"github.com/longshore-go/longshore/host"
)

// Limiter is a rate limiter, such as *rate.Limiter from golang.org/x/time/rate.
type Limiter interface {
	// Wait blocks until one event is allowed. It returns an error if ctx is done
	// first.
	Wait(ctx context.Context) error
}

// RateLimit waits for l before each delivery, blocking the worker. Subscriptions
// may share a limiter. If l returns an error, the delivery is retried. Prefer
// [host.RateLimit] or [host.SharedRateLimit], which do not occupy a worker.
func RateLimit(l Limiter) func(host.Next) host.Next {
	if l == nil {
		return failSetup("middleware.RateLimit: the limiter is nil; pass one")
	}
	return func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			if err := l.Wait(ctx); err != nil {
				return fmt.Errorf("wait for the rate limit: %w", err)
			}
			return next(ctx, m)
		}
	}
}
