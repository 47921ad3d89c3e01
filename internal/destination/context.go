// SPDX-License-Identifier: Apache-2.0

package destination

import (
	"context"

	"github.com/longshore-go/longshore/internal/wire/link"
)

type (
	listerKey  struct{}
	checkerKey struct{}
)

// WithLister returns a context that makes Host.Check call list with each endpoint's sources
// and fixed destinations, if the configuration is valid.
func WithLister(ctx context.Context, list func(endpoint string, all []Fixed)) context.Context {
	return context.WithValue(ctx, listerKey{}, list)
}

// Lister returns the function that was passed to WithLister, or nil.
func Lister(ctx context.Context) func(endpoint string, all []Fixed) {
	list, _ := ctx.Value(listerKey{}).(func(string, []Fixed))
	return list
}

// WithChecker returns a context that makes Host.Run call check instead of checking destinations
// itself. Run calls it before the host is ready, for each connected plugin that can look for them.
func WithChecker(ctx context.Context, check func(plugin link.Link, findsSources bool)) context.Context {
	return context.WithValue(ctx, checkerKey{}, check)
}

// Checker returns the function that was passed to WithChecker, or nil.
func Checker(ctx context.Context) func(plugin link.Link, findsSources bool) {
	check, _ := ctx.Value(checkerKey{}).(func(link.Link, bool))
	return check
}
