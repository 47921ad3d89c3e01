// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/wire/convert"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// routesKept bounds the cache of dynamic destinations. It exceeds the number of
// retry and reply queues in typical services, and the cache is cleared when full.
const routesKept = 1024

// nameKept is the longest name that is cached. Names taken from messages can be
// arbitrarily long.
const nameKept = 1 << 10

// routes resolves and caches destinations that were unknown at startup.
type routes struct {
	s       *subscribed
	purpose transportpb.Purpose
	cache   routeCache
}

// routeCache remembers what plugins answered about destinations.
type routeCache struct {
	mu    sync.Mutex
	known map[routeKey]knownRoute
}

type routeKey struct {
	core.Destination
	purpose transportpb.Purpose
}

// knownRoute is a route, or why there is none.
type knownRoute struct {
	route core.Route
	err   error
}

// to returns the route to a destination; one that nothing can carry is refused,
// with the reason.
func (c *routes) to(d core.Destination) (core.Route, error) {
	return c.cache.get(routeKey{d, c.purpose}, func() (core.Route, bool, error) { return c.ask(d) })
}

// get returns a cached route, or calls ask and caches a lasting answer.
func (c *routeCache) get(d routeKey, ask func() (route core.Route, lasting bool, err error)) (core.Route, error) {
	c.mu.Lock()
	known, ok := c.known[d]
	c.mu.Unlock()
	if ok {
		return known.route, known.err
	}
	route, lasting, err := ask()
	if lasting && len(d.Name) <= nameKept {
		c.mu.Lock()
		if c.known == nil || len(c.known) >= routesKept {
			c.known = make(map[routeKey]knownRoute)
		}
		c.known[d] = knownRoute{route, err}
		c.mu.Unlock()
	}
	return route, err
}

// ask asks the destination's plugin. What it answered is lasting.
func (c *routes) ask(to core.Destination) (route core.Route, lasting bool, err error) {
	a := c.s.on.run.byName[to.Endpoint]
	if a == nil {
		return core.Route{To: to, State: core.RouteRefused}, true, fmt.Errorf("the endpoint of %v is not attached", to)
	}
	target := &transportpb.Target{Name: to.Name, Purpose: c.purpose}
	if a == c.s.on && c.purpose == transportpb.Purpose_PURPOSE_RETRY {
		target.For = []uint32{c.s.id}
	}
	route, lasting, err = a.ask(context.Background(), target)
	route.Own = a == c.s.on
	return route, lasting, err
}

// ask inspects a destination that was unknown at startup, bounded by ctx and the
// start timeout. Without an answer it assumes the endpoint's widest capabilities
// and lets the publish fail if need be. lasting reports whether the result can be
// cached.
func (a *attached) ask(ctx context.Context, target *transportpb.Target) (route core.Route, lasting bool, err error) {
	route = core.Route{
		To:    core.Destination{Endpoint: a.endpoint.name, Name: target.GetName()},
		Caps:  convert.ToPublishing(a.spec.GetPublishing()),
		State: core.RouteOpen, Restarts: a.restarts(),
	}
	g := a.current()
	if g == nil {
		return route, false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, a.run.opts.startLimit)
	defer cancel()
	defer context.AfterFunc(g.ctx, cancel)()
	r, err := g.Link().Inspect(ctx, &transportpb.InspectRequest{
		Registrations: a.usage.request.Registrations, Destinations: []*transportpb.Target{target},
	})
	if err != nil || len(r.GetDestinations()) != 1 {
		return route, false, nil
	}
	t := r.GetDestinations()[0]
	for _, f := range t.GetFindings() {
		if !f.GetWarning() {
			route.State = core.RouteRefused
			return route, true, fmt.Errorf("%v: %s", route.To, f.GetMessage())
		}
	}
	route.Caps = convert.ToPublishing(t.GetPublishing())
	return route, true, nil
}
