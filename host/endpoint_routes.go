// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// maxCachedRoutes bounds the cache of dynamic destinations. It exceeds the number of
// retry and reply queues in typical services, and the cache is cleared when full.
const maxCachedRoutes = 1024

// maxCachedNameBytes is the length of the longest destination name that is cached.
// Names taken from messages can be arbitrarily long.
const maxCachedNameBytes = 1 << 10

// routeResolver resolves and caches destinations that were unknown at startup.
type routeResolver struct {
	sub     *servedSubscription
	purpose transportpb.Purpose
	cache   routeCache
}

type routeCache struct {
	mu    sync.Mutex
	known map[routeKey]cachedRoute
}

type routeKey struct {
	core.Destination
	purpose transportpb.Purpose
}

type cachedRoute struct {
	route fate.Route
	err   error
}

// resolve returns the route to d. For an unusable destination it returns a refused
// route and the reason.
func (r *routeResolver) resolve(d core.Destination) (fate.Route, error) {
	return r.cache.get(routeKey{d, r.purpose}, func() (fate.Route, bool, error) { return r.inspect(d) })
}

// get returns a cached route. On a miss it calls lookUp, and stores the result if it is
// cacheable.
func (c *routeCache) get(d routeKey, lookUp func() (route fate.Route, cacheable bool, err error)) (fate.Route, error) {
	c.mu.Lock()
	known, ok := c.known[d]
	c.mu.Unlock()
	if ok {
		return known.route, known.err
	}
	route, cacheable, err := lookUp()
	if cacheable && len(d.Name) <= maxCachedNameBytes {
		c.mu.Lock()
		if c.known == nil || len(c.known) >= maxCachedRoutes {
			c.known = make(map[routeKey]cachedRoute)
		}
		c.known[d] = cachedRoute{route, err}
		c.mu.Unlock()
	}
	return route, err
}

// inspect asks the destination's plugin for the route.
func (r *routeResolver) inspect(to core.Destination) (route fate.Route, cacheable bool, err error) {
	a := r.sub.endpoint.run.byName[to.Endpoint]
	if a == nil {
		return fate.Route{To: to, State: fate.RouteRefused}, true, fmt.Errorf("the endpoint of %v is not attached", to)
	}
	target := &transportpb.Target{Name: to.Name, Purpose: r.purpose}
	if a == r.sub.endpoint && r.purpose == transportpb.Purpose_PURPOSE_RETRY {
		target.For = []uint32{r.sub.id}
	}
	route, cacheable, err = a.inspectRoute(context.Background(), target)
	route.Own = a == r.sub.endpoint
	return route, cacheable, err
}

// inspectRoute asks the plugin about a destination that was unknown at startup. It
// waits until ctx is done or the start timeout expires. If the plugin does not answer,
// the route gets the endpoint's widest capabilities, and is not cacheable. A publish on
// such a route may still fail.
func (a *attachedEndpoint) inspectRoute(ctx context.Context, target *transportpb.Target) (route fate.Route, cacheable bool, err error) {
	route = fate.Route{
		To:    core.Destination{Endpoint: a.config.name, Name: target.GetName()},
		Caps:  convert.ToPublishing(a.spec.GetPublishing()),
		State: fate.RouteOpen, Restarts: a.restarts(),
	}
	g := a.supervisor.Current()
	if g == nil {
		return route, false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, a.run.opts.startTimeout)
	defer cancel()
	defer context.AfterFunc(g.Context, cancel)()
	r, err := g.Link().Inspect(ctx, &transportpb.InspectRequest{
		Registrations: a.usage.request.Registrations, Destinations: []*transportpb.Target{target},
	})
	if err != nil || len(r.GetDestinations()) != 1 {
		return route, false, nil
	}
	t := r.GetDestinations()[0]
	for _, f := range t.GetFindings() {
		if !f.GetWarning() {
			route.State = fate.RouteRefused
			return route, true, fmt.Errorf("%v: %s", route.To, f.GetMessage())
		}
	}
	route.Caps = convert.ToPublishing(t.GetPublishing())
	return route, true, nil
}
