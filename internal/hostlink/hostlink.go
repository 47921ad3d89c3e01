// SPDX-License-Identifier: Apache-2.0

// Package hostlink defines what longshore's own tools, package service, telemetry and the test kits
// may use of a host beyond its public API.
package hostlink

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/plugin/probe"
	"github.com/longshore-go/longshore/internal/plugin/process"
	"github.com/longshore-go/longshore/pluginapi"
)

// Of returns the internal methods of h, which is a *host.Host.
// All tools go through it, so that package host exports only one name for them.
func Of(h interface{ Internal() any }) Host { return h.Internal().(Host) }

// Host has the methods that a host offers only to this module.
type Host interface {
	// Checked returns what the latest call of Host.Check or Host.Explain has found.
	Checked() Checked
	// Brokers returns the running host's brokers in the order of its endpoints, or nil until its
	// plugins have started. The host need not be ready.
	Brokers() []queue.Broker
	// Endpoint describes an endpoint of the running host.
	Endpoint(name string) probe.Endpoint
	// Plugin returns the live plugin of an endpoint, or nil.
	Plugin(endpoint string) process.Generation

	// Call the following methods before the host runs.

	// SkipDestinationCheck keeps Run from looking for missing destinations, for a tool that reports them itself.
	SkipDestinationCheck()
	// CheckSources makes Run fail if check refuses a subscription's capabilities. The host checks them before it
	// connects, and again when it opens the subscription, because only the broker knows some limits.
	CheckSources(check func(core.Capabilities) error)
	// LinkLike gives the host the linked transports of another. Call it before Host.Endpoint.
	LinkLike(other Host)
	// SetRunner makes RunWithApp and host.RunUntilSignal call run in place of Host.Run.
	SetRunner(run Runner)
	// RunWithApp is like host.RunUntilSignal, but handles no signals.
	RunWithApp(ctx context.Context) error
	// OnRun makes Run call observe once, before it starts anything.
	OnRun(observe func(Parts))
	// OnStarted makes Run call started once startup has succeeded, before any handler runs. The host
	// need not be ready. Each call adds a function.
	OnStarted(started func())
}

// Checked is what a host has learned from its plugins without connecting them.
type Checked struct {
	View    probe.View
	Brokers []queue.Broker // the endpoints' brokers; nil unless the configuration is valid
	// Replying lists the subscriptions that send replies. It is nil unless the configuration is valid.
	Replying []core.Destination
}

// Parts are the internals of a host that package hosttest may use.
type Parts struct {
	InProcess     []pluginapi.Transport
	ReadScheduled ScheduleReader // nil unless the journal supports WithScheduleName
}

// ScheduleReader queries a journal about the scheduled messages for the given endpoints.
type ScheduleReader func(ctx context.Context, endpoints []string) (Scheduled, error)

// Scheduled describes a journal's scheduled messages. A time is zero if there is no such message.
type Scheduled struct {
	Unnamed   int       // counts messages without a schedule name, and named ones whose publish has begun
	NextNamed time.Time // the earliest due time of a named message
	NextCopy  time.Time // the earliest due time of any other message, including retry copies
}

// Repeatable marks a transport whose subscriptions get a fixed window by default. The order of
// deliveries then does not depend on the speed of the machine.
type Repeatable interface{ Repeatable(Token) }

// Placeholder is a test's transport that can replace a source without knowing its capabilities.
type Placeholder interface {
	IsPlaceholder(_ Token, subscription string) bool
}

// Token prevents transports outside this module from implementing Repeatable and Placeholder.
type Token struct{}
