// SPDX-License-Identifier: Apache-2.0

package pluginapi

import "context"

// hostGoneKey is the context key that HostGone looks for.
type hostGoneKey struct{}

// HostGone reports whether the host exited without closing the endpoint. Pass it the
// context that [Conn.Close] received. A transport can use it to notify peers of an
// unclean disconnect. Close must still flush.
func HostGone(ctx context.Context) bool { return ctx.Value(hostGoneKey{}) != nil }
