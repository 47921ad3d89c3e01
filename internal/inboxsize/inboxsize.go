// SPDX-License-Identifier: Apache-2.0

// Package inboxsize gives doctor the retentions and rates from which it projects the size of a
// service's inbox.
package inboxsize

import (
	"context"
	"time"
)

type listenerKey struct{}

// WithListener returns a context that makes Host.Check call listen with the retention of each
// subscription that has an inbox.
func WithListener(ctx context.Context, listen func(retention time.Duration)) context.Context {
	return context.WithValue(ctx, listenerKey{}, listen)
}

// Report calls the function that was passed to WithListener, if any.
func Report(ctx context.Context, retention time.Duration) {
	if listen, ok := ctx.Value(listenerKey{}).(func(time.Duration)); ok {
		listen(retention)
	}
}
