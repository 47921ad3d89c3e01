// SPDX-License-Identifier: Apache-2.0

// Package middleware provides common middleware for handlers and publishers. Pass
// handler middleware to [host.Middleware]. Pass middleware whose name starts with
// Publish to [host.WithPublishMiddleware] or [host.PublishMiddleware]. Invalid
// arguments are reported when the host starts.
//
// # Order
//
// The first middleware is outermost. Put [Recover] last, so that the others see a
// panic as an error.
//
// # Caveats
//
// Use the rules in package host for retries, dead letters, backoff, handler
// timeouts and per-subscription rate limits. They do not depend on ordering.
package middleware

import (
	"fmt"

	"github.com/longshore-go/longshore/host"
)

// failSetup returns middleware that panics during setup. The host reports that as a
// startup error with its source location.
func failSetup(format string, args ...any) func(host.Next) host.Next {
	return func(host.Next) host.Next { panic(fmt.Sprintf(format, args...)) }
}
