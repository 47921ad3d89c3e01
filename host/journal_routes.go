// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/retry"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// storedRouteTimeout bounds a question to a plugin about a stored destination, and is also
// the pause after an unanswered one. Journal writes wait meanwhile.
const storedRouteTimeout = 5 * time.Second

// storedRoutes caches the destinations of journal rows that were unknown at startup.
type storedRoutes struct {
	cache  routeCache
	silent map[string]time.Time // when each endpoint last gave no answer; used by the loader alone
}

// routeOf implements retry.Options.Route.
func (r *run) routeOf(record *retry.Record) core.Route {
	key := routeKey{record.Destination(), transportpb.Purpose(record.Out.Purpose)}
	a := r.byName[key.Endpoint]
	if a == nil {
		return core.Route{State: core.RouteRefused}
	}
	if t := r.target(key.Destination, key.purpose); t != nil {
		return r.classify(core.Route{To: key.Destination, Caps: convert.ToPublishing(t.GetPublishing()), State: core.RouteOpen}, key.purpose)
	}
	route, _ := r.stored.cache.get(key, func() (core.Route, bool, error) { return r.stored.ask(a, key) }) // an error means a refused route
	return r.classify(route, key.purpose)
}

// readerOf implements retry.Options.Reader. Of several readers, it prefers the one that failed.
func (r *run) readerOf(record *retry.Record) retry.Reader {
	readers := r.soleReaders(record.Destination())
	i := slices.IndexFunc(readers, func(s *subscribed) bool { return s.sub.name == record.Origin.Subscription })
	return &copyReader{s: readers[max(i, 0)]}
}

// copyReader implements retry.Reader.
type copyReader struct {
	s        *subscribed
	polled   bool
	own, all uint64 // messages received at the last poll, by s and by its endpoint
}

func (c *copyReader) Name() string { return c.s.sub.name }

func (c *copyReader) RedeemQueued() { c.s.consumer.RedeemQueued() }

// Poll looks at the whole endpoint, because its subscriptions can share one queue at the broker.
func (c *copyReader) Poll() (idle bool, passed uint64) {
	before, hungry := *c, false
	idle, c.polled, c.all = c.s.on.ready(), true, 0
	for _, s := range c.s.on.subs {
		state, received := s.consumer.State(), s.consumer.Counters().Received
		waits := state.InWork == 0 && !state.Withheld()
		idle = idle && waits
		c.all += received
		if s == c.s {
			c.own, hungry = received, waits && state.Attached && !state.Ended
		}
	}
	switch {
	case !before.polled:
		return false, 0
	case hungry:
		return idle, c.all - before.all
	default:
		return false, c.own - before.own
	}
}

func (s *storedRoutes) ask(a *attached, key routeKey) (route core.Route, lasting bool, err error) {
	if time.Since(s.silent[key.Endpoint]) < storedRouteTimeout {
		return core.Route{}, false, nil
	}
	ctx, cancel := context.WithTimeout(a.run.ended, storedRouteTimeout)
	defer cancel()
	route, lasting, err = a.ask(ctx, &transportpb.Target{Name: key.Name, Purpose: key.purpose})
	// A plain Journal never retries a parked row, so guessed capabilities are its best chance.
	if lasting || !a.run.retries.Offloads() {
		return route, lasting, err
	}
	if s.silent == nil {
		s.silent = make(map[string]time.Time)
	}
	s.silent[key.Endpoint] = time.Now()
	return core.Route{}, false, nil
}
