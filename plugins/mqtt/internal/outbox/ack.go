// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"fmt"
	"slices"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// Ack handles a PUBACK, PUBREC or PUBCOMP. The caller must call Flush afterwards, and must end the
// link if Ack returns an error.
func (o *Outbox) Ack(l Link, a *packet.Ack) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.link != l {
		return nil
	}
	e := o.ids.of(a.ID)
	switch {
	case a.Type == packets.PUBCOMP && o.ids.clearStale(a.ID):
		return nil
	case a.Type == packets.PUBACK && a.ID == birthID && o.birth.unacked != nil:
		o.ackBirth(a)
		return nil
	case e == nil:
		return o.stray(a)
	case !e.given && !e.sent && !e.rel:
		return violation(a.Type, a.ID, "was not sent")
	}
	switch a.Type {
	case packets.PUBACK:
		return o.puback(e, a)
	case packets.PUBREC:
		return o.pubrec(e, a)
	default:
		return o.pubcomp(e, a)
	}
}

// maxStrays limits the unexpected PUBRECs on one connection. It equals the number of packet identifiers.
const maxStrays = 1 << 16

// stray handles an ack for an unknown message. A PUBREC may be meant for an earlier
// process, and still needs its PUBREL (section 4.3.3).
func (o *Outbox) stray(a *packet.Ack) error {
	if a.Type != packets.PUBREC || a.Code >= packet.CodeError {
		return nil
	}
	o.strays++
	if o.strays > maxStrays {
		return violation(a.Type, a.ID, "is one of too many unknown messages")
	}
	o.pubrel(a.ID, packet.CodeIDNotFound)
	return nil
}

func (o *Outbox) puback(e *entry, a *packet.Ack) error {
	if e.post.QoS != 1 {
		return violation(packets.PUBACK, a.ID, "has QoS 2")
	}
	o.finish(e, o.receipt(e, a))
	return nil
}

func (o *Outbox) pubrec(e *entry, a *packet.Ack) error {
	switch {
	case e.post.QoS != 2:
		return violation(packets.PUBREC, a.ID, "has QoS 1")
	case e.rel: // a duplicate PUBREC
		o.strays++
		if o.strays > maxStrays {
			return violation(packets.PUBREC, a.ID, "has too many PUBRECs")
		}
	case a.Code >= packet.CodeError:
		o.finish(e, o.receipt(e, a))
		return nil
	default:
		if !e.given {
			o.inflight++
		}
		o.detach(e)
		o.released.push(e)
		e.rel, e.unrouted = true, a.Code == packet.CodeNoSubscribers
		o.suspect.answered(e)
	}
	o.pubrel(a.ID, packet.CodeSuccess)
	return nil
}

func (o *Outbox) pubcomp(e *entry, a *packet.Ack) error {
	switch {
	case !e.rel:
		return violation(packets.PUBCOMP, a.ID, "has no PUBREC yet")
		// After a reconnect, "not found" means that the exchange had completed (section 3.7.2.1).
	case a.Code < packet.CodeError, a.Code == packet.CodeIDNotFound && e.recovered:
		r := pluginapi.Confirmed()
		r.Unrouted = e.unrouted
		o.finish(e, r)
	default:
		o.finish(e, pluginapi.Unknown(refusal(e, a)))
	}
	return nil
}

// receipt converts a PUBACK or PUBREC to the receipt of e, and records the reason code of a refusal.
func (o *Outbox) receipt(e *entry, a *packet.Ack) pluginapi.Receipt {
	if a.Code >= packet.CodeError {
		if !slices.Contains(o.refusedWith, a.Code) {
			o.refusedWith = append(o.refusedWith, a.Code)
		}
		return pluginapi.Refused(refusal(e, a))
	}
	r := pluginapi.Confirmed()
	r.Unrouted = a.Code == packet.CodeNoSubscribers
	return r
}

func violation(typ byte, id uint16, what string) error {
	return &packet.ProtocolError{
		Code: packet.CodeProtocolError, Type: typ,
		Reason: fmt.Sprintf("the message with packet identifier %d %s", id, what),
	}
}
