// SPDX-License-Identifier: Apache-2.0

package middleware

import (
	"context"
	"runtime/debug"

	"github.com/longshore-go/longshore/host"
)

// Recover converts a panic into a [*host.PanicError], so that outer middleware sees
// an error. The host recovers from panics even without it, and applies
// [host.OnPanic] either way. Recover cannot intercept runtime.Goexit.
func Recover() func(host.Next) host.Next {
	return func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) (err error) {
			defer func() {
				if v := recover(); v != nil {
					err = &host.PanicError{Value: v, Stack: string(debug.Stack())}
				}
			}()
			return next(ctx, m)
		}
	}
}
