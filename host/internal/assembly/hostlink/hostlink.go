// SPDX-License-Identifier: Apache-2.0

// Package hostlink connects package host to packages hosttest, service and telemetry, without
// adding to the public API.
package hostlink

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/pluginapi"
)

type key struct{}

// Parts are what a test may see of a host.
type Parts struct {
	InProcess     []pluginapi.Transport
	ReadScheduled ScheduleReader // nil unless the journal keeps named messages
	// Plugin returns the live plugin of an endpoint, or nil.
	Plugin func(endpoint string) process.Generation
}

// ScheduleReader queries a journal about the messages for some endpoints.
type ScheduleReader func(ctx context.Context, endpoints []string) (Scheduled, error)

// Scheduled describes the messages that wait for their time. A time is zero if there are none.
type Scheduled struct {
	Unnamed   int       // includes named messages whose publish has begun
	NextNamed time.Time // the earliest due time of a named message
	NextCopy  time.Time // that of any other, including retry copies
}

// WithObserver returns a context that makes Host.Run call observe once, before it starts anything.
func WithObserver(ctx context.Context, observe func(Parts)) context.Context {
	return context.WithValue(ctx, key{}, observe)
}

// Observer returns the function that was passed to WithObserver, or nil.
func Observer(ctx context.Context) func(Parts) {
	observe, _ := ctx.Value(key{}).(func(Parts))
	return observe
}

// Repeatable marks a transport whose subscriptions get a fixed window by default. The order of
// deliveries then does not depend on the speed of the machine.
type Repeatable interface{ Repeatable(Token) }

// Token prevents transports outside this module from implementing Repeatable.
type Token struct{}
