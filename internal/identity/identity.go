// SPDX-License-Identifier: Apache-2.0

// Package identity lets a tool use a service's endpoint while the service is running.
package identity

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

type listenerKey struct{}

// Remove deletes the settings with which a second client would disturb the service, such as
// its client ID. If the transport has a connect timeout, Remove sets it to timeout.
func Remove(tools *transportpb.Tools, settings map[string]any, timeout time.Duration) {
	for _, name := range tools.GetIdentity() {
		delete(settings, name)
	}
	if name := tools.GetTimeout(); name != "" {
		settings[name] = timeout.String()
	}
}

// HasTimeout reports whether the settings give the plugin a connect timeout of its own.
func HasTimeout(tools *transportpb.Tools, settings map[string]any) bool {
	return tools.GetTimeout() != "" || settings["connect_timeout"] != nil
}

// WithListener returns a context that makes Host.Check call listen with the description of each
// endpoint's plugin. The description is nil if the plugin did not start.
func WithListener(ctx context.Context, listen func(endpoint string, d *transportpb.DescribeResponse)) context.Context {
	return context.WithValue(ctx, listenerKey{}, listen)
}

// Report calls the function that was passed to WithListener, if any.
func Report(ctx context.Context, endpoint string, d *transportpb.DescribeResponse) {
	if listen, ok := ctx.Value(listenerKey{}).(func(string, *transportpb.DescribeResponse)); ok {
		listen(endpoint, d)
	}
}
