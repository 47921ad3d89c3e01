// SPDX-License-Identifier: Apache-2.0

package pluginapi

import "context"

// hostGoneKey is the context key that HostGone looks for.
type hostGoneKey struct{}

// HostGone reports whether [Conn.Close] was called with ctx because the host exited
// without closing the endpoint. A transport can use it to notify peers of an
// unclean disconnect. It must still flush.
func HostGone(ctx context.Context) bool { return ctx.Value(hostGoneKey{}) != nil }
