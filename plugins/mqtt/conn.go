// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/session"
)

// conn is a connected endpoint.
type conn struct {
	endpoint *endpoint
	main     *connection // the default connection, used for publishing
	links    links
	options  publishOptions
	requests *requests
	resident atomic.Int64 // bytes of queued QoS 1 and 2 messages in memory, across all connections

	turn sync.Mutex // held while Subscribe opens an additional connection

	mu          sync.Mutex
	connections map[string]*connection
	closed      bool
	recorded    []session.Filter // the filters that the sessions may have; nil once they are pruned
}

// connection is one MQTT session. Subscriptions choose it by name.
type connection struct {
	*session.Session
	routes map[string]*route // keyed by the filter as sent in SUBSCRIBE; guarded by conn.mu
}

// route is a filter that one or more subscriptions share.
type route struct {
	*session.Route
	reader  reader
	members int  // the number of subscriptions; guarded by conn.mu
	granted bool // the broker has confirmed the filter; guarded by conn.mu
}

func (o *connection) route(r *reader) *route {
	rt := o.routes[r.wire]
	if rt == nil {
		rt = &route{Route: o.Route(r.filter()), reader: *r}
		o.routes[r.wire] = rt
	}
	return rt
}

func (c *conn) all() []*connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]*connection, 0, len(c.connections))
	for _, o := range c.connections {
		all = append(all, o)
	}
	return all
}

// Subscribe waits until the broker has granted the subscription. The endpoint's last one also waits until
// the former filters are gone, so that a service that is ready gets each new message once.
func (c *conn) Subscribe(ctx context.Context, g pluginapi.Registration) (pluginapi.Subscription, error) {
	doing := "subscribe to " + shown(g.Name)
	r, found := readRegistration(&g)
	if len(found) > 0 {
		return nil, refused(doing, found)
	}
	o, err := c.connection(ctx, r.options.Connection)
	if err != nil {
		return nil, faultOf(doing, err)
	}
	rt, f := c.enter(o, &r)
	if f != nil {
		return nil, f
	}
	receiver, qos, err := rt.Subscribe(ctx)
	if err != nil {
		c.leave(rt)
		return nil, err
	}
	c.prune(ctx, rt)
	return &subscription{Receiver: receiver, conn: c, connection: o, route: rt, reader: r, qos: int(qos)}, nil
}

// connection returns the named connection, opening it if necessary.
func (c *conn) connection(ctx context.Context, name string) (*connection, error) {
	c.turn.Lock()
	defer c.turn.Unlock()
	c.mu.Lock()
	o, closed := c.connections[name], c.closed
	c.mu.Unlock()
	if o != nil || closed {
		return o, nil
	}
	o, err := c.open(ctx, name, nil)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	closed = c.closed
	if !closed {
		c.connections[name] = o
	}
	c.mu.Unlock()
	if closed {
		c.drop(name, o)
	}
	return o, nil
}

// enter adds a subscription to its route.
func (c *conn) enter(o *connection, r *reader) (*route, *core.Fault) {
	doing := "subscribe to " + r.shown()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fault.Closed(doing)
	}
	for wire, rt := range o.routes {
		switch found := conflict(&rt.reader, r); {
		case len(found) == 0:
		case rt.members > 0:
			return nil, refused(doing, found)
		default: // no subscription uses the conflicting route, so remove it
			rt.Forget()
			delete(o.routes, wire)
		}
	}
	rt := o.route(r)
	rt.members++
	return rt, nil
}

// leave removes a subscription from its route.
func (c *conn) leave(rt *route) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rt.members--
	if rt.members == 0 && !c.closed {
		rt.Leave()
	}
}

// ReportLink reports whether all connections are up.
func (c *conn) ReportLink(report func(pluginapi.LinkState)) { c.links.report(report) }

// Close fails pending requests, waits for unconfirmed publishes and disconnects. If
// the host has died, or the will has the birth message's topic, the broker publishes the will.
func (c *conn) Close(ctx context.Context) ([]byte, error) {
	c.mu.Lock()
	again := c.closed
	c.closed = true
	c.mu.Unlock()
	if again {
		return nil, nil
	}
	c.requests.close()
	all := c.all()
	errs := make([]error, len(all))
	var closing sync.WaitGroup
	for i, o := range all {
		closing.Go(func() { errs[i] = o.Close(ctx, pluginapi.HostGone(ctx)) })
	}
	closing.Wait()
	err := errors.Join(errs...)
	switch {
	case err == nil:
		return nil, nil
	case ctx.Err() != nil:
		return nil, fmt.Errorf("close endpoint %s: %w: %w", c.endpoint.name, ctx.Err(), err)
	}
	return nil, faultOf("close endpoint "+c.endpoint.name, err)
}

func refused(doing string, found []pluginapi.Finding) *core.Fault {
	f := &core.Fault{Code: core.FaultInvalid, Message: doing}
	for i := range found {
		f.Diagnostics = append(f.Diagnostics, core.Diagnostic{Path: found[i].Option, Message: found[i].Message, Fix: found[i].Fix})
	}
	return f
}
