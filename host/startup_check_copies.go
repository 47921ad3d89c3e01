// SPDX-License-Identifier: Apache-2.0

package host

import (
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// annotateRoute sets route.Drops if the destination can discard a confirmed message. It
// also sets route.Returns if this host can detect the loss of a retry copy sent there.
// Plans and the copy scheduler both read these fields.
func (top *topology) annotateRoute(route fate.Route, purpose transportpb.Purpose) fate.Route {
	a := top.byName[route.To.Endpoint]
	if a == nil || route.State != fate.RouteOpen || route.Local {
		return route
	}
	// A broker that retains nothing can drop messages. Pipes and ZeroMQ queues also
	// retain nothing, but they hand each message to a peer and block if it is slow.
	described := convert.ToPublishing(a.spec.GetPublishing())
	broker := described.Retains == core.RetainTransport
	route.Drops = described.Drops || route.Caps.Drops ||
		route.Caps.Retains == core.RetainNothing && (broker || route.Caps.Confirms < core.ConfirmHandedOver)
	if !route.Drops || route.Caps.Headers == core.HeadersNone { // without headers, the host cannot recognize its copy
		return route
	}
	route.Returns = a.run.opts.journal.Exists() && purpose == transportpb.Purpose_PURPOSE_RETRY && len(top.soleReaders(route.To)) > 0
	return route
}

// soleReaders returns the subscriptions that are known to receive every copy sent to a
// destination. It omits members of a consumer group. Their copies may go to another
// member, so the host would take them for lost and publish duplicates.
func (top *topology) soleReaders(to core.Destination) []*servedSubscription {
	a := top.byName[to.Endpoint]
	readers := a.subscriptionsByID(top.targetReport(to, transportpb.Purpose_PURPOSE_RETRY).GetReturnsTo())
	return slices.DeleteFunc(readers, func(s *servedSubscription) bool {
		return slices.ContainsFunc(s.profiles, func(c core.Capabilities) bool { return !c.Exclusive })
	})
}
