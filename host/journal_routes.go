// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// storedRouteTimeout limits how long a plugin may take to inspect the destination of a
// journal row. Journal writes wait meanwhile. After a timeout, the host waits the same
// time before it asks that plugin again.
const storedRouteTimeout = 5 * time.Second

// storedRoutes looks up the route of each retry copy in the journal, and the subscription that reads it.
type storedRoutes struct {
	*topology
	cache        routeCache           // destinations that were unknown at startup
	unansweredAt map[string]time.Time // when each endpoint last failed to answer; used only by the journal's loader
}

// routeOf implements copies.Options.Route.
func (s *storedRoutes) routeOf(record *copies.Record) fate.Route {
	key := routeKey{record.Destination(), transportpb.Purpose(record.Out.Purpose)}
	a := s.byName[key.Endpoint]
	if a == nil {
		return fate.Route{State: fate.RouteRefused}
	}
	if t := s.targetReport(key.Destination, key.purpose); t != nil {
		return s.annotateRoute(fate.Route{To: key.Destination, Caps: convert.ToPublishing(t.GetPublishing()), State: fate.RouteOpen}, key.purpose)
	}
	route, _ := s.cache.get(key, func() (fate.Route, bool, error) { return s.inspect(a, key) }) // on error, the route is marked as refused
	return s.annotateRoute(route, key.purpose)
}

// readerOf implements copies.Options.Reader. If several subscriptions read the copy, it
// prefers the one where the message failed.
func (s *storedRoutes) readerOf(record *copies.Record) copies.Reader {
	readers := s.soleReaders(record.Destination())
	i := slices.IndexFunc(readers, func(reader *servedSubscription) bool { return reader.config.name == record.Sender.Subscription })
	return &copyReader{sub: readers[max(i, 0)]}
}

// copyReader implements copies.Reader.
type copyReader struct {
	sub                      *servedSubscription
	polled                   bool
	ownReceived, allReceived uint64 // delivery counts at the last poll, for the subscription and for its endpoint
}

func (c *copyReader) Name() string { return c.sub.config.name }

func (c *copyReader) RedeemQueued() { c.sub.consumer.RedeemQueued() }

// Poll implements copies.Reader. It checks all subscriptions of the endpoint, because
// they can share one queue at the broker.
func (c *copyReader) Poll() (idle bool, passed uint64) {
	before, readerWaiting := *c, false
	idle, c.polled, c.allReceived = c.sub.endpoint.supervisor.Ready(), true, 0
	for _, s := range c.sub.endpoint.subs {
		state, received := s.consumer.State(), s.consumer.Counters().Received
		waiting := state.InWork == 0 && !state.Withheld && !s.stream.HasProblem()
		idle = idle && waiting
		c.allReceived += received
		if s == c.sub {
			c.ownReceived, readerWaiting = received, waiting && state.Attached && !state.Ended
		}
	}
	switch {
	case !before.polled:
		return false, 0
	case readerWaiting:
		return idle, c.allReceived - before.allReceived
	default:
		return false, c.ownReceived - before.ownReceived
	}
}

func (s *storedRoutes) inspect(a *attachedEndpoint, key routeKey) (route fate.Route, cacheable bool, err error) {
	if time.Since(s.unansweredAt[key.Endpoint]) < storedRouteTimeout {
		return fate.Route{}, false, nil
	}
	ctx, cancel := context.WithTimeout(a.run.lifetime, storedRouteTimeout)
	defer cancel()
	route, cacheable, err = a.inspectRoute(ctx, &transportpb.Target{Name: key.Name, Purpose: key.purpose})
	if cacheable {
		return route, cacheable, err
	}
	if s.unansweredAt == nil {
		s.unansweredAt = make(map[string]time.Time)
	}
	s.unansweredAt[key.Endpoint] = time.Now()
	return fate.Route{}, false, nil
}
