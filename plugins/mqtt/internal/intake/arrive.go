// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"fmt"
	"hash/maphash"
	"log/slog"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// maxExcess bounds the queued bytes that arrived beyond the receive maximum. We
// tolerate some, because Mosquitto 2.0.11 sends its whole queue after the first ack.
const maxExcess = 64 << 20

// Message queues a PUBLISH for its subscriptions. An error means that l must end.
func (in *Intake) Message(l Link, p *packets.Publish, identifiers []uint32) error {
	it := item{publish: p, size: message.Size(p), link: l.Number()}
	if seconds := p.Properties.MessageExpiry; seconds != nil {
		it.deadline = time.Now().UnixMilli() + int64(*seconds)*1000
	}
	var hash uint64
	if p.QoS > 0 {
		hash = in.hash(p)
		in.spill(&it)
	}

	in.mu.Lock()
	defer in.unlock()
	if in.live != l || in.closed {
		return nil
	}
	var e *entry
	if p.QoS > 0 {
		var err error
		if e, err = in.admit(p, hash); e == nil {
			return err
		}
	}
	routes := in.match(p.Topic, identifiers)
	if len(routes) == 0 {
		in.warnings.count(unmatched, p.Topic)
		if e != nil {
			in.ack(e) // or it would hold its slot forever
		}
	}
	for _, rt := range routes {
		in.enqueue(rt, it, e)
	}
	if e != nil && in.excess > maxExcess {
		return &packet.ProtocolError{
			Code: packet.CodeReceiveMaximum, Type: packets.PUBLISH,
			Reason: fmt.Sprintf("%d unacked messages exceed receive_maximum (%d) by %d bytes", in.flight, in.c.ReceiveMaximum, in.excess),
		}
	}
	return nil
}

// Pubrel completes a QoS 2 exchange.
func (in *Intake) Pubrel(l Link, id uint16) {
	in.mu.Lock()
	defer in.unlock()
	if in.live != l || in.closed {
		return
	}
	code := packet.CodeIDNotFound // an earlier process received it, or the PUBREL is repeated
	if e := in.ids[id]; e != nil && e.qos == 2 && e.state != stateHeld {
		if code = packet.CodeSuccess; e.link == in.number {
			in.flight--
		}
		delete(in.ids, id)
	}
	in.send(packet.Ack{Type: packets.PUBCOMP, ID: id, Code: code})
}

// hash distinguishes a redelivery from a new message that reuses the packet
// identifier. It covers user properties, since a retry copy differs only in those.
func (in *Intake) hash(p *packets.Publish) uint64 {
	const prime = 31
	h := maphash.String(in.seed, p.Topic)*prime + maphash.Bytes(in.seed, p.Payload)
	for _, u := range p.Properties.User {
		h = h*prime + maphash.Comparable(in.seed, u)
	}
	return h
}

// admit returns a new entry for p, or nil if p repeats a message that we have.
func (in *Intake) admit(p *packets.Publish, hash uint64) (*entry, error) {
	if old := in.ids[p.PacketID]; old != nil {
		sameLink, same := old.link == in.number, old.hash == hash && old.qos == p.QoS
		var repeat bool
		switch {
		case old.state == stateReceived:
			// It is the same message until PUBREL (4.3.3), unless the broker discarded
			// that one while we were disconnected.
			repeat = same || sameLink
		case sameLink && same: // forbidden by 4.4, but some brokers do it
			repeat = !old.released
		case sameLink:
			return nil, &packet.ProtocolError{Code: packet.CodeProtocolError, Type: packets.PUBLISH, Reason: fmt.Sprintf("packet identifier %d is in use", old.id)}
		default:
			repeat = same && (p.Duplicate || old.qos == 2)
		}
		switch {
		case repeat:
			in.resume(old)
			return nil, nil
		case sameLink:
			in.void(old, fateReturns)
			in.flight--
		default:
			in.void(old, fateGone)
		}
	}
	e := &entry{id: p.PacketID, qos: p.QoS, hash: hash}
	in.ids[e.id] = e
	in.takeSlot(e)
	return e, nil
}

// resume continues the exchange of a packet that the broker has sent again.
func (in *Intake) resume(e *entry) {
	if e.link != in.number {
		in.takeSlot(e)
	}
	switch e.state {
	case stateReceived:
		in.send(packet.Ack{Type: packets.PUBREC, ID: e.id})
	case stateSettled:
		in.ack(e)
	}
}

// takeSlot records that e has arrived on the live link.
func (in *Intake) takeSlot(e *entry) {
	e.link = in.number
	if in.c.OrderedAcks {
		in.order = append(in.order, e)
	}
	if in.flight++; in.overLimit() && !in.overrun {
		in.overrun = true
		in.warnings.add(slog.LevelWarn, "the broker exceeds the receive maximum, as Mosquitto 2.0.11 does; the messages are accepted anyway",
			"unanswered", in.flight, "receive_maximum", in.c.ReceiveMaximum)
	}
}

func (in *Intake) overLimit() bool { return in.c.ReceiveMaximum > 0 && in.flight > in.c.ReceiveMaximum }

// enqueue adds a message to one route. e is nil for QoS 0.
func (in *Intake) enqueue(rt *Route, it item, e *entry) {
	b, rc := &rt.box, rt.next()
	if rc != nil {
		b = &rc.box
	}
	switch {
	case e != nil:
		it.handle = e.newHandle(rc)
		if it.excess = in.overLimit(); it.excess {
			in.excess += int64(it.size)
		}
	case rc == nil && rt.opened:
		return
	default:
		if rc == nil && b.volatile >= maxUnopened {
			in.dropOldest(b)
		}
		if !in.reserve(&it) {
			return
		}
	}
	b.push(it)
	if rc != nil {
		rc.notify()
	}
}
