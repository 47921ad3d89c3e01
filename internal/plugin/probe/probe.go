// SPDX-License-Identifier: Apache-2.0

// Package probe examines a service's endpoints for tools such as doctor, while the service may be
// running. A [View] is all that a tool learns from a host beyond its public API.
package probe

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// View has a host's endpoints by name. Read it once Host.Check has returned, or the host is ready.
type View map[string]Endpoint

// Endpoint is what a host has found out about an endpoint.
type Endpoint struct {
	Description     *transportpb.DescribeResponse // nil if the plugin did not start
	InboxRetentions []time.Duration               // of the subscriptions that have an inbox
	Fixed           []Fixed                       // empty unless the configuration is valid

	// Host.Run sets these if the plugin is connected and can look for destinations.
	Finder       link.Link
	FindsSources bool
}

type viewKey struct{}

// WithView returns a context that makes Host.Check or Host.Run fill in v. Run then leaves it to the
// tool to look for destinations. Unlike an option, a context adds nothing to the public API.
func WithView(ctx context.Context, v View) context.Context {
	return context.WithValue(ctx, viewKey{}, v)
}

// ViewOf returns the view that was passed to WithView, or nil.
func ViewOf(ctx context.Context) View {
	v, _ := ctx.Value(viewKey{}).(View)
	return v
}
