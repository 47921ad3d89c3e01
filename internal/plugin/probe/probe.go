// SPDX-License-Identifier: Apache-2.0

// Package probe examines a service's endpoints for tools such as doctor, while the service may be
// running.
package probe

import (
	"time"

	"github.com/longshore-go/longshore/internal/wire/link"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// View has a host's endpoints by name.
type View map[string]Endpoint

// Endpoint is what a host has found out about an endpoint.
type Endpoint struct {
	Description     *transportpb.DescribeResponse // nil if the plugin did not start
	InboxRetentions []time.Duration               // of the subscriptions that have an inbox
	Fixed           []Fixed                       // empty unless the configuration is valid

	// A running host sets these if the plugin is connected and can look for destinations.
	Finder       link.Link
	FindsSources bool
}
