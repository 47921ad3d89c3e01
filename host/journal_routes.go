// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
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
		return core.Route{Caps: convert.ToPublishing(t.GetPublishing()), State: core.RouteOpen}
	}
	route, _ := r.stored.cache.get(key, func() (core.Route, bool, error) { return r.stored.ask(a, key) }) // an error means a refused route
	return route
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
