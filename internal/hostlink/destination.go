// SPDX-License-Identifier: Apache-2.0

package hostlink

import (
	"context"

	"github.com/longshore-go/longshore/core"
)

// Destination describes a topic or queue that a host publishes to.
type Destination struct {
	Transport string
	Declared  bool // the destination was declared at startup, so its name does not come from a message
}

// Destinations describes a host's destinations. It is safe for concurrent use.
type Destinations interface {
	Describe(core.Destination) Destination
}

type destinationsKey struct{}

// WithDestinations returns a context that carries d, so that a tracer can call DescribeDestination.
func WithDestinations(ctx context.Context, d Destinations) context.Context {
	return context.WithValue(ctx, destinationsKey{}, d)
}

// DescribeDestination describes to. It returns the zero value unless ctx comes from WithDestinations.
func DescribeDestination(ctx context.Context, to core.Destination) Destination {
	if d, ok := ctx.Value(destinationsKey{}).(Destinations); ok {
		return d.Describe(to)
	}
	return Destination{}
}
