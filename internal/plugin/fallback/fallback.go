// SPDX-License-Identifier: Apache-2.0

// Package fallback holds everything that longshore assumes from a transport's name, because no running
// plugin can report it: which secrets the plugin may inherit, and how package hosttest imitates it.
//
// Do not add a transport or a feature here. Add a capability, or a field of the description.
package fallback

import "github.com/longshore-go/longshore/core"

// Transport holds the assumptions about one transport. The zero value assumes nothing.
type Transport struct {
	CloudEventsPrefix *string            // the prefix that package hosttest imitates
	Typical           *core.Capabilities // the capabilities that package hosttest imitates
	OrdersOnRequest   bool               // Typical has OrdersKeys only for subscriptions with KeepOrder
	OrderedSuffix     string             // Typical has OrdersKeys only for names with this suffix

	env func(settings []byte) []string
}

// Env returns the environment variables that these settings implicitly pass to the plugin.
func (t Transport) Env(settings []byte) []string {
	if t.env == nil {
		return nil
	}
	return t.env(settings)
}
