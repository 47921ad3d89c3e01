// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
	"github.com/longshore-go/longshore/pluginapi"
)

type conn struct {
	endpoint *endpoint
	link     *link
}

// Subscribe opens a subscription on the broker.
func (c *conn) Subscribe(ctx context.Context, r pluginapi.Registration) (pluginapi.Subscription, error) {
	if err := c.link.reachPoint(ctx, memory.AtSubscribe, r.Name); err != nil {
		return nil, err
	}
	if subscribe := c.link.transport.subscribe; subscribe != nil {
		return subscribe(ctx, r)
	}
	src := c.endpoint.settings.Source(r.Name)
	s := newSubscription(c.link, r.Name, capabilities(r, src, src.Started), !src.NoIdentity)
	if src.SessionTimeout > 0 {
		s.member = newMember(s, src)
	}
	c.link.mu.Lock()
	c.link.lastSubID++
	s.id = c.link.lastSubID
	c.link.subs[s.id] = s
	c.link.mu.Unlock()
	if _, err := c.link.call(ctx, s.subscribeFrame()); err != nil {
		c.link.mu.Lock()
		delete(c.link.subs, s.id)
		c.link.mu.Unlock()
		return nil, asFault(err)
	}
	if s.member != nil {
		s.member.goroutines.Go(s.member.sendHeartbeats)
	}
	return s.wrap(src), nil
}

// Request sends a request to the broker and waits for the reply.
func (c *conn) Request(ctx context.Context, m pluginapi.Outgoing) (core.Message, error) {
	it := wire.Item{Kind: uint8(m.Purpose), Name: m.Message.Name, Headers: m.Message.Headers, Payload: m.Message.Payload}
	if !m.Options.IsEmpty() {
		it.Options = m.Options.JSON()
	}
	reply, err := c.link.call(ctx, &wire.Frame{Kind: wire.Request, Items: []wire.Item{it}})
	if err != nil {
		return core.Message{}, asFault(err)
	}
	if len(reply.Items) != 1 {
		return core.Message{}, &core.Fault{Code: core.FaultInternal, Message: "request: the reply contains no message"}
	}
	got := reply.Items[0]
	return core.Message{Name: got.Name, Headers: got.Headers, Payload: got.Payload}, nil
}

// ReportLink registers a callback for disconnects and reconnects.
func (c *conn) ReportLink(report func(pluginapi.LinkState)) {
	c.link.mu.Lock()
	c.link.reportLink = report
	up := c.link.conn != nil
	c.link.mu.Unlock()
	if up {
		report(pluginapi.LinkState{Up: true})
	}
}

// ReportResume reports the session name as the resume state.
func (c *conn) ReportResume(report func([]byte)) {
	report(c.link.session())
}

// Close waits for pending receipts until ctx ends, and then disconnects.
func (c *conn) Close(ctx context.Context) ([]byte, error) {
	err := c.link.reachPoint(ctx, memory.AtClose, "")
	c.link.flush(ctx)
	if ctx.Err() == nil {
		// The goodbye frame is best effort, so ignore an error.
		_, _ = c.link.call(ctx, &wire.Frame{Kind: wire.Bye})
	}
	session := c.link.session()
	c.link.stop()
	return session, err
}
