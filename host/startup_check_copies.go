// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// mqttTransport is the name of the MQTT transport. The checks treat it specially,
// because capabilities cannot express that a broker's queues are bounded or that a
// subscription shares its messages with other hosts.
const mqttTransport = "mqtt"

// annotateRoute sets route.Drops, if the destination can discard a confirmed message,
// and route.Returns, if this host receives every retry copy sent there. Plans and the
// retry scheduler both read these fields.
func (r *run) annotateRoute(route core.Route, purpose transportpb.Purpose) core.Route {
	a := r.byName[route.To.Endpoint]
	if a == nil || route.State != core.RouteOpen || route.Local {
		return route
	}
	// A broker that retains nothing can drop messages. Pipes and ZeroMQ queues also
	// retain nothing, but they hand each message to a peer and block if it is slow.
	broker := convert.ToPublishing(a.spec.GetPublishing()).Retains == core.RetainTransport
	route.Drops = a.plugin() == mqttTransport ||
		route.Caps.Retains == core.RetainNothing && (broker || route.Caps.Confirms < core.ConfirmHandedOver)
	_, batched := r.opts.journal.(BatchJournal)
	route.Returns = batched && purpose == transportpb.Purpose_PURPOSE_RETRY && len(r.soleReaders(route.To)) > 0
	return route
}

// soleReaders returns the subscriptions that are known to receive every copy sent to a
// destination. It omits members of a consumer group. Their copies may go to another
// member, so the host would take them for lost and publish duplicates.
func (r *run) soleReaders(to core.Destination) []*servedSubscription {
	a := r.byName[to.Endpoint]
	if a.plugin() != mqttTransport {
		return nil
	}
	readers := a.subscriptionsByID(r.targetReport(to, transportpb.Purpose_PURPOSE_RETRY).GetReturnsTo())
	return slices.DeleteFunc(readers, func(s *servedSubscription) bool {
		var o struct {
			Group string `json:"group"`
		}
		return json.Unmarshal(s.options, &o) != nil || o.Group != ""
	})
}
