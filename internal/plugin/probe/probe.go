// SPDX-License-Identifier: Apache-2.0

// Package probe examines a service's endpoints for tools such as doctor, while the service may be
// running.
package probe

import (
	"time"

	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// View maps the name of each of a host's endpoints to what the host knows about it.
type View map[string]Endpoint

// Endpoint is what a host has found out about an endpoint.
type Endpoint struct {
	Description     *transportpb.DescribeResponse // nil if the plugin did not start
	InboxRetentions []time.Duration               // the retention of each subscription's inbox, if it has one
	Fixed           []Fixed                       // names to look up at the broker; empty if the configuration is invalid

	// A running host sets the fields below if the plugin is connected and supports FindDestination.
	Finder       link.Link
	FindsSources bool
}
