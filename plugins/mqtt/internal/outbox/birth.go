// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/internal/fault"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// birthID is reserved for the birth message, because unconfirmed messages may hold all other identifiers.
const birthID = 0xFFFF

// birth is the state of [Config.Birth] on the current link. The message stays out of the queue, so
// it does not wait behind a backlog or pile up while the link flaps.
type birth struct {
	due     bool // the birth message has not been sent on this link yet
	unacked *entry
}

func (o *Outbox) sendBirth() {
	o.birth.due = false
	e := &entry{post: *o.c.Birth}
	// Use QoS 1 if possible. Without an ack, a disconnect caused by this message would be blamed on the next one.
	e.post.QoS = min(1, o.server.MaximumQoS)
	p := message.Encode(&e.post.Message, e.post.ContentType)
	p.QoS, p.Retain = e.post.QoS, e.post.Retain
	e.size = message.Size(p)
	if f := o.checkLimits(e); f != nil {
		o.failBirth(pluginapi.Refused(f))
		return
	}
	if p.QoS > 0 {
		p.PacketID = birthID
		o.birth.unacked = e
		o.inflight++
	}
	if _, ok := o.link.Publish(p); !ok {
		o.broken = true
	}
	o.unflushed = true
}

func (o *Outbox) ackBirth(a *packet.Ack) {
	if r := o.receipt(o.birth.unacked, a); r.Fault != nil {
		o.failBirth(r)
	}
	o.birth.unacked = nil
	o.inflight--
}

// endBirth reports a birth message that may have caused a disconnect.
func (o *Outbox) endBirth(end End) {
	if o.birth.unacked != nil && end != EndOther {
		f := fault.Transient(core.FaultUnavailable, "if this repeats, check that the broker allows the topic",
			"%s: the connection ended before the broker answered", fault.PublishTo(o.c.Birth.Message.Name))
		o.failBirth(pluginapi.Unknown(f))
	}
	o.birth = birth{}
}

func (o *Outbox) failBirth(r pluginapi.Receipt) {
	o.answers = append(o.answers, answer{done: o.c.Birth.Done, i: o.c.Birth.I, receipt: r})
}
