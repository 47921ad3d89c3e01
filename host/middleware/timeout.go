// SPDX-License-Identifier: Apache-2.0

package middleware

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host"
)

// Timeout cancels the context of the handler and inner middleware after d. The
// handler's return value still determines the outcome, and a handler that ignores
// its context keeps running.
//
// Deprecated: Use [host.Timeout], which covers the whole chain.
func Timeout(d time.Duration) func(host.Next) host.Next {
	if d <= 0 {
		return failSetup("middleware.Timeout: invalid timeout %v; use a positive duration", d)
	}
	return func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			ctx, cancel := context.WithTimeout(ctx, d)
			defer cancel()
			return next(ctx, m)
		}
	}
}
