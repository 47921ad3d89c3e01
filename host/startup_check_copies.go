// SPDX-License-Identifier: Apache-2.0

package host

import (
	"encoding/json"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// mqttTransport is known by name, because capabilities say neither that a broker's queues are
// bounded nor that a subscription shares its messages with other hosts.
const mqttTransport = "mqtt"

// classify sets Drops and Returns on a route. The plan and the scheduler both use it.
func (r *run) classify(route core.Route, purpose transportpb.Purpose) core.Route {
	a := r.byName[route.To.Endpoint]
	if a == nil || route.State != core.RouteOpen || route.Local {
		return route
	}
	// A pipe or a ZeroMQ queue retains nothing either, but it hands each message to a peer
	// and waits if that is slow.
	broker := convert.ToPublishing(a.spec.GetPublishing()).Retains == core.RetainTransport
	route.Drops = a.plugin() == mqttTransport ||
		route.Caps.Retains == core.RetainNothing && (broker || route.Caps.Confirms < core.ConfirmHandedOver)
	_, batched := r.opts.journal.(BatchJournal)
	route.Returns = batched && purpose == transportpb.Purpose_PURPOSE_RETRY && len(r.soleReaders(route.To)) > 0
	return route
}

// soleReaders returns the subscriptions that are known to receive every copy sent to a broker's
// destination. A member of a group does not, and waiting for its copies would duplicate them.
func (r *run) soleReaders(to core.Destination) []*subscribed {
	a := r.byName[to.Endpoint]
	if a.plugin() != mqttTransport {
		return nil
	}
	readers := a.ids(r.target(to, transportpb.Purpose_PURPOSE_RETRY).GetReturnsTo())
	return slices.DeleteFunc(readers, func(s *subscribed) bool {
		var o struct {
			Group string `json:"group"`
		}
		return json.Unmarshal(s.options, &o) != nil || o.Group != ""
	})
}
