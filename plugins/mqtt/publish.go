// SPDX-License-Identifier: Apache-2.0

package mqtt

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/outbox"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// Publish sends messages in order without blocking. PUBACK or PUBCOMP confirms QoS 1
// and 2, and the socket write confirms QoS 0.
func (c *conn) Publish(_ context.Context, msgs []pluginapi.Outgoing, done func(i int, r pluginapi.Receipt)) {
	var used *outbox.Outbox
	for i := range msgs {
		out, f := c.publish(&msgs[i], i, done)
		if f != nil {
			done(i, pluginapi.Refused(f))
			continue
		}
		if used != nil && used != out {
			used.Flush()
		}
		used = out
	}
	if used != nil {
		used.Flush()
	}
}

// publish queues one message. It calls done later, unless it returns a fault.
func (c *conn) publish(m *pluginapi.Outgoing, i int, done func(int, pluginapi.Receipt)) (*outbox.Outbox, *core.Fault) {
	o, err := c.options.of(m.Options)
	if err != nil {
		return nil, faultOf(fault.PublishTo(m.Message.Name), err)
	}
	p := outbox.Post{Done: done, I: i}
	if f := fill(&p, m, o); f != nil {
		return nil, f
	}
	out, check := c.main.Outbox(), message.Check
	if origin := c.origin(m, &p); origin != nil {
		out, check = origin.Outbox(), message.CheckCopy
		inherit(&p, m, o)
	}
	if p.Copy {
		p.Message.Headers = message.RestoreCorrelationID(p.Message.Headers)
	}
	if f := check(&p.Message); f != nil {
		return nil, f
	}
	return out, out.Add(&p)
}

// fill applies the publish options.
func fill(p *outbox.Post, m *pluginapi.Outgoing, o *settings.PublishOptions) *core.Fault {
	if problems := badPublishOptions(o); len(problems) > 0 {
		return &core.Fault{Code: core.FaultInvalid, Message: fault.PublishTo(m.Message.Name), Diagnostics: problems}
	}
	p.Message, p.QoS, p.Retain = m.Message, byte(*o.QoS), o.Retain
	p.ContentType = o.ContentType
	if o.Expiry != 0 {
		p.Deadline = time.Now().Add(time.Duration(o.Expiry)).UnixMilli()
	}
	if o.AsReceived {
		keepRetainAndExpiry(p, m)
	}
	return nil
}

// keepRetainAndExpiry gives a forwarded message the retain flag and expiry of its original. The
// original may have been received by any process, so the carry's Instance is not checked.
func keepRetainAndExpiry(p *outbox.Post, m *pluginapi.Outgoing) {
	if m.Message.Headers.Value(message.Retained) == "true" {
		p.Retain = true
	}
	original, ok := carry.Parse(m.Carry)
	if !ok || original.Deadline == 0 {
		return
	}
	if p.Deadline == 0 || original.Deadline < p.Deadline {
		p.Deadline, p.DropIfExpired = original.Deadline, true
	}
}

// origin returns the connection that delivered the original of a copy or dead letter,
// or nil.
func (c *conn) origin(m *pluginapi.Outgoing, p *outbox.Post) *connection {
	if m.Purpose != pluginapi.PurposeRetry && m.Purpose != pluginapi.PurposeDeadLetter {
		return nil
	}
	p.Copy = true
	from, ok := carry.Parse(m.Carry)
	if !ok {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.connections {
		if o.Instance() == from.Instance {
			p.Carry, p.Carried = from, true
			return o
		}
	}
	return nil
}

// inherit applies the original's QoS and expiry. Dead letters do not expire.
func inherit(p *outbox.Post, m *pluginapi.Outgoing, o *settings.PublishOptions) {
	if m.Options.IsEmpty() {
		p.QoS = max(p.Carry.QoS, 1)
	}
	if m.Purpose == pluginapi.PurposeRetry && o.Expiry == 0 {
		p.Deadline = p.Carry.Deadline
	}
}
