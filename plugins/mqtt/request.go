// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"context"
	"errors"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/outbox"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

const (
	headerReplyTo     = "reply-to"
	headerCorrelation = "correlation-id"
)

// Request publishes m and waits for the first reply, across reconnects, until ctx
// ends. It fails immediately if the broker reports no subscribers.
func (c *conn) Request(ctx context.Context, m pluginapi.Outgoing) (core.Message, error) {
	reply, f := c.request(ctx, &m)
	if f != nil {
		return core.Message{}, asRequest(m.Message.Name, f)
	}
	return reply, nil
}

// asRequest rewords a publish fault for a request.
func asRequest(name string, f *core.Fault) *core.Fault {
	c := *f
	doing := strings.TrimPrefix(fault.PublishTo(name), "publish to ")
	c.Message = "request to " + doing + ": " + strings.TrimPrefix(f.Message, fault.PublishTo(name)+": ")
	return &c
}

func (c *conn) request(ctx context.Context, m *pluginapi.Outgoing) (core.Message, *core.Fault) {
	p, f := c.asPost(m)
	if f != nil {
		return core.Message{}, f
	}
	if f := c.requests.open(ctx); f != nil {
		return core.Message{}, f
	}
	w, f := c.requests.enter(&p.Message)
	if f != nil {
		return core.Message{}, f
	}
	defer c.requests.leave(w)
	p.Done = func(_ int, receipt pluginapi.Receipt) { w.receipt <- receipt }
	if f := c.main.Outbox().Add(p); f != nil {
		return core.Message{}, f
	}
	c.main.Outbox().Flush()
	return w.wait(ctx)
}

// asPost validates a request and converts it to a Post. It clones the message, since the caller may
// return before the message is sent.
func (c *conn) asPost(m *pluginapi.Outgoing) (*outbox.Post, *core.Fault) {
	var o settings.PublishOptions
	if err := m.Options.Bind(&o); err != nil {
		return nil, faultOf(fault.PublishTo(m.Message.Name), err)
	}
	p := new(outbox.Post)
	if f := fill(p, m, &o); f != nil {
		return nil, f
	}
	p.Message.Headers = m.Message.Headers.Without(headerReplyTo)
	if f := message.Check(&p.Message); f != nil {
		return nil, f
	}
	p.Message = p.Message.Clone()
	return p, nil
}

// waiter is a pending request. Each channel buffers one value.
type waiter struct {
	id      string
	receipt chan pluginapi.Receipt
	reply   chan core.Message
	ended   chan *core.Fault
}

func (w *waiter) wait(ctx context.Context) (core.Message, *core.Fault) {
	var f *core.Fault
	for f == nil {
		select {
		case m := <-w.reply:
			return m, nil
		case r := <-w.receipt:
			f = undeliverable(r)
		case f = <-w.ended:
		case <-ctx.Done():
			f = contextFault(ctx)
		}
	}
	select {
	case m := <-w.reply:
		return m, nil
	default:
		return core.Message{}, f
	}
}

// undeliverable returns a fault if the request's publish receipt shows that no reply can come.
func undeliverable(r pluginapi.Receipt) *core.Fault {
	switch {
	case r.Status == pluginapi.ReceiptRefused:
		return r.Fault
	case r.Unrouted:
		return fault.Transient(core.FaultNotFound, "start the responder, or correct the topic", "the topic has no subscribers")
	}
	return nil
}

func contextFault(ctx context.Context) *core.Fault {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fault.Transient(core.FaultTimeout, "allow more time, or start more responders", "timed out waiting for the reply")
	}
	return fault.Permanent(core.FaultCanceled, "canceled before the reply came")
}
