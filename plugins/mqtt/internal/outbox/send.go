// SPDX-License-Identifier: Apache-2.0

package outbox

import (
	"math"
	"time"

	"github.com/eclipse/paho.golang/packets"

	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/packet"
)

// maxBuffered limits the bytes waiting in the link's buffer. It is enough to keep the link busy.
const maxBuffered = 256 << 10

// pump passes queued messages to the link while there is room.
func (o *Outbox) pump() {
	if o.birth.due && o.inflight < o.quota {
		o.sendBirth()
	}
	for o.link != nil && !o.broken && o.next != nil && o.link.Waiting() < maxBuffered {
		e := o.next
		if r, ok := o.unsendable(e); ok {
			o.finish(e, r)
			continue
		}
		if o.mustWait(e) || e.post.QoS > 0 && !o.acquireID(e) {
			return
		}
		o.send(e)
	}
}

// acquireID gives e a packet identifier if the window has room.
func (o *Outbox) acquireID(e *entry) bool {
	switch {
	case o.inflight >= o.quota:
		return false
	case e.id != 0:
	case e.post.QoS == 2 && o.ids.nextIsStale():
		o.releaseStale()
		return false
	default:
		o.ids.get(e)
	}
	return true
}

// releaseStale completes any QoS 2 exchanges that an earlier process left open.
// The broker would discard a new message with such an identifier as a duplicate.
func (o *Outbox) releaseStale() {
	if o.releasing {
		return
	}
	o.releasing = true
	for i, stale := range o.ids.stale {
		if stale {
			o.pubrel(uint16(o.ids.base+i), packet.CodeIDNotFound)
		}
	}
}

func (o *Outbox) pubrel(id uint16, code byte) {
	o.link.Ack(packet.Ack{Type: packets.PUBREL, ID: id, Code: code})
	o.unflushed = true
}

// unsendable returns a receipt if e has expired or exceeds the broker's limits.
func (o *Outbox) unsendable(e *entry) (pluginapi.Receipt, bool) {
	// Once sent, a message must be resent unchanged (section 4.4).
	p := &e.post
	if !e.sent {
		if p.Deadline != 0 && p.Deadline <= time.Now().UnixMilli() {
			return o.expire(e), true
		}
		if p.Copy {
			p.QoS = min(p.QoS, o.server.MaximumQoS)
		}
	}
	switch f := o.checkLimits(e); {
	case f == nil:
		return pluginapi.Receipt{}, false
	case e.maybe:
		return pluginapi.Unknown(f), true
	default:
		return pluginapi.Refused(f), true
	}
}

func (o *Outbox) send(e *entry) {
	p := e.packet
	p.QoS, p.PacketID, p.Duplicate = e.post.QoS, e.id, e.sent
	if e.post.Deadline != 0 {
		seconds := (e.post.Deadline - time.Now().UnixMilli() + 999) / 1000
		*p.Properties.MessageExpiry = uint32(min(max(seconds, 1), math.MaxUint32))
	}
	mark, ok := o.link.Publish(p)
	if !ok {
		o.broken = true
		return
	}
	e.given, e.mark = true, mark
	o.next, o.unflushed = e.next, true
	if p.QoS == 0 {
		o.unwritten = append(o.unwritten, e)
	} else {
		o.inflight++
	}
	if o.suspect.isolating {
		o.suspect.sentAt = time.Now()
	}
}

// confirmWritten confirms the QoS 0 messages that the operating system has accepted.
func (o *Outbox) confirmWritten(written uint64) {
	for ; len(o.unwritten) > 0 && o.unwritten[0].mark <= written; o.unwritten = o.unwritten[1:] {
		o.finish(o.unwritten[0], pluginapi.Confirmed())
	}
}
