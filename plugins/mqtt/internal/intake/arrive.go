// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"fmt"
	"hash/maphash"
	"log/slog"
	"slices"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// maxFollowers limits the entries that wait for an earlier entry with the same packet identifier.
const maxFollowers = 1 << 18

// arrival is a PUBLISH that has not been routed yet.
type arrival struct {
	publish     *packets.Publish
	identifiers []uint32
	deadline    int64 // expiry in Unix milliseconds, or 0
}

func newArrival(p *packets.Publish, identifiers []uint32) arrival {
	a := arrival{publish: p, identifiers: identifiers}
	if seconds := p.Properties.MessageExpiry; seconds != nil {
		a.deadline = time.Now().UnixMilli() + int64(*seconds)*1000
	}
	return a
}

// accept queues a message for its subscriptions. For QoS 1 and 2, backlog.mu must be
// held.
func (in *Intake) accept(l Link, a arrival) error {
	p := a.publish
	it := item{publish: p, size: message.Size(p), deadline: a.deadline}
	var hash uint64
	if p.QoS > 0 {
		hash = in.hash(p)
		in.spill(&it)
	}
	if it.spilled != nil {
		defer in.store.release(it.spilled) // each route takes its own reference before this function returns
	}

	in.mu.Lock()
	defer in.unlock()
	if in.live != l || in.closed {
		return nil
	}
	routes := in.match(p.Topic, a.identifiers)
	var e *entry
	if p.QoS > 0 {
		var err error
		e, err = in.admit(p, hash, routes)
		if e == nil {
			return err
		}
	}
	in.serial++
	it.serial = in.serial
	if len(routes) == 0 {
		in.skip(p.Topic, e)
	}
	for _, rt := range routes {
		if p.Duplicate {
			rt.repeatedOn = in.number
		}
		in.enqueue(rt, it, e)
	}
	if e != nil && in.excess >= maxExcess {
		in.backlog.full.Store(true)
	}
	return nil
}

// skip handles a message that matches no route. e is nil for QoS 0.
func (in *Intake) skip(topic string, e *entry) {
	switch {
	case in.c.IsReply != nil && in.c.IsReply(topic): // a late reply to an earlier process, which nobody waits for
	case in.c.KeepsUnmatched:
		in.warnings.count(foreign, topic)
		if e != nil {
			e.released = true
		}
		return
	default:
		in.warnings.count(unmatched, topic)
	}
	if e != nil {
		in.ack(e) // otherwise the message would keep its receive-maximum slot forever
	}
}

// Pubrel completes a QoS 2 exchange.
func (in *Intake) Pubrel(l Link, id uint16) {
	in.mu.Lock()
	defer in.unlock()
	if in.live != l || in.closed {
		return
	}
	e := in.ids[id]
	if e == nil || e.qos != 2 || e.state == stateUnsettled {
		// The message was received by an earlier process, or this PUBREL is a duplicate.
		in.send(packet.Ack{Type: packets.PUBCOMP, ID: id, Code: packet.CodeIDNotFound})
		return
	}
	if e.link == in.number {
		in.flight--
	}
	in.send(packet.Ack{Type: packets.PUBCOMP, ID: id})
	in.complete(e)
}

// hash returns a hash of p, which distinguishes a redelivery from a new message that reuses the packet
// identifier. It covers user properties, since a retry copy differs from its original only in those.
func (in *Intake) hash(p *packets.Publish) uint64 {
	const prime = 31
	h := maphash.String(in.seed, p.Topic)*prime + maphash.Bytes(in.seed, p.Payload)
	for _, u := range p.Properties.User {
		h = h*prime + maphash.Comparable(in.seed, u)
	}
	return h
}

// admit returns a new entry for p, or nil if p is a retransmission of a message that is already tracked.
func (in *Intake) admit(p *packets.Publish, hash uint64, routes []*Route) (*entry, error) {
	if old := in.ids[p.PacketID]; old != nil {
		sameLink, same := old.link == in.number, old.hash == hash && old.qos == p.QoS
		// Until PUBREL, a retransmission need not have the DUP flag (section 4.3.3).
		resent := same && (p.Duplicate || old.state == stateReceived)
		var repeat bool
		switch {
		case sameLink && in.reused(old, resent):
			return in.follow(old, &entry{id: p.PacketID, qos: p.QoS, hash: hash})
		case old.state == stateReceived:
			repeat = same // different content means that the broker discarded the old message during the disconnect
		case sameLink: // section 4.4 forbids a resend on the same link, but some brokers do it
			repeat = !old.released
		case old.qos == 2:
			repeat = same
		default:
			repeat = resent && !followsRepeat(old, routes)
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

// followsRepeat reports whether an earlier message of e's subscriptions has been delivered again, as after a lost
// PUBACK. Then e must be too, or that message would be the last that is handled for its key.
func followsRepeat(e *entry, routes []*Route) bool {
	return slices.ContainsFunc(routes, func(rt *Route) bool { return rt.repeatedOn > e.link })
}

// reused reports whether a packet is a new message, although an earlier entry on the same link has its
// identifier. The resent argument is true if the packet looks like a retransmission of that entry.
//
// Mosquitto cycles through the identifiers without skipping those in use. That is common once it exceeds
// the receive maximum, and then even an identical message must count as a new one.
func (in *Intake) reused(old *entry, resent bool) bool {
	return in.overrun || len(old.followers) > 0 || !resent
}

// follow queues e after the other entries with the same packet identifier. The message is delivered as
// usual. It is acked last, because the broker applies each ack to the oldest message with that identifier.
func (in *Intake) follow(first, e *entry) (*entry, error) {
	if in.followers == maxFollowers {
		return nil, &packet.ProtocolError{
			Code: packet.CodeProtocolError, Type: packets.PUBLISH,
			Reason: fmt.Sprintf("%d messages have a packet identifier that is in use", in.followers),
		}
	}
	in.followers++
	e.follows, first.followers = true, append(first.followers, e)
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

// takeSlot records that e has arrived on the current link and uses one of its receive-maximum slots.
func (in *Intake) takeSlot(e *entry) {
	e.link = in.number
	if in.c.OrderedAcks {
		in.order = append(in.order, e)
	}
	in.flight++
	if in.overLimit() && !in.overrun {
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
		it.handle = e.newHandle(rc, it.serial)
		it.excess = in.overLimit()
		if it.excess {
			in.excess += it.memory()
		}
		if it.spilled != nil {
			it.spilled.holders.Add(1)
		} else {
			it.resident = true
			in.c.Resident.Add(it.packetMemory())
		}
	case rc == nil && rt.opened: // not added to Config.Lost, because any shutdown has such a moment before its disconnect
		in.warnings.count(closed, it.topic())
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
		monitor.Signal(rc.wake)
	}
}
