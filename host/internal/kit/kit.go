// SPDX-License-Identifier: Apache-2.0

// Package kit connects package host to packages hosttest and service, without adding to the
// public API.
package kit

import (
	"context"

	"github.com/longshore-go/longshore/pluginapi"
)

type key struct{}

// WithObserver returns a context that makes Host.Run call observe with the host's in-process
// transports. Run calls it once, before it starts anything.
func WithObserver(ctx context.Context, observe func(inProcess []pluginapi.Transport)) context.Context {
	return context.WithValue(ctx, key{}, observe)
}

// Observer returns the function that was passed to WithObserver, or nil.
func Observer(ctx context.Context) func(inProcess []pluginapi.Transport) {
	observe, _ := ctx.Value(key{}).(func([]pluginapi.Transport))
	return observe
}

// Repeatable marks a transport whose subscriptions get a fixed window by default. The order of
// deliveries then does not depend on the speed of the machine.
type Repeatable interface{ Repeatable(Token) }

// Token prevents transports outside this module from implementing Repeatable.
type Token struct{}
