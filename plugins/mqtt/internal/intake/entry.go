// SPDX-License-Identifier: Apache-2.0

package intake

import "slices"

// entry tracks a received QoS 1 or 2 packet until its ack handshake is complete.
type entry struct {
	id       uint16
	qos      byte
	state    state
	released bool   // a receiver released its delivery, so the packet must not be acked
	link     uint64 // the number of the link on which the packet last arrived
	hash     uint64
	handles  []*handle // the deliveries of this packet that are still unsettled

	// followers lists the later entries with the same packet identifier, which a broker may reuse while it is
	// still in use. They all arrived on the same link. Intake.ids holds only the oldest entry.
	followers []*entry
	follows   bool // an older entry still has the same packet identifier, so this one's ack must wait
}

type state uint8

const (
	stateUnsettled state = iota // queued or in flight
	stateSettled                // all receivers have acked, but the ack is not sent yet
	stateReceived               // PUBREC was sent, and the broker's PUBREL has not arrived
)

// handle is one subscription's delivery of a packet.
type handle struct {
	serial   uint64 // the message's serial number, which is also in its carry
	entry    *entry // the delivered packet; nil unless fate is fateQueued or fateHanded
	receiver *Receiver
	fate     fate
}

type fate uint8

const (
	fateQueued  fate = iota // waiting in a queue
	fateHanded              // in flight at the host
	fateOver                // acked, released or replaced by a redelivery
	fateReturns             // the delivery is invalid, and the broker will redeliver the message
	fateGone                // the delivery is invalid, and the broker no longer has the message
	fateOrphan              // still waiting in a queue, but the broker no longer has the message
)

func (e *entry) newHandle(rc *Receiver, serial uint64) *handle {
	h := &handle{serial: serial, entry: e, receiver: rc}
	e.handles = append(e.handles, h)
	return h
}

func (h *handle) queued() bool { return h != nil && h.fate == fateQueued }

func (h *handle) detach(f fate) {
	h.entry.handles = slices.DeleteFunc(h.entry.handles, func(other *handle) bool { return other == h })
	h.entry, h.fate = nil, f
}

// release gives up a delivery. Its packet stays unacked and keeps its receive-maximum slot.
func (h *handle) release() {
	h.entry.released = true
	h.detach(fateOver)
}

// complete forgets e once its handshake is done. The next entry with the same packet identifier takes its place.
func (in *Intake) complete(e *entry) {
	if len(e.followers) == 0 {
		delete(in.ids, e.id)
		return
	}
	next := e.followers[0]
	next.follows, next.followers = false, e.followers[1:]
	in.ids[e.id] = next
	in.followers--
	if next.state == stateSettled {
		in.ack(next)
	}
}

// void forgets e and the later entries with its packet identifier, and voids their deliveries. f says
// whether the broker will redeliver them (fateReturns) or not (fateGone).
func (in *Intake) void(e *entry, f fate) {
	delete(in.ids, e.id)
	in.voidHandles(e, f)
	in.voidFollowers(e, f)
}

func (in *Intake) voidFollowers(e *entry, f fate) {
	for _, follower := range e.followers {
		in.voidHandles(follower, f)
	}
	in.followers -= len(e.followers)
	e.followers = nil
}

func (in *Intake) voidHandles(e *entry, f fate) {
	for len(e.handles) > 0 {
		switch h := e.handles[0]; {
		case h.fate == fateHanded:
			h.detach(f)
			h.receiver.void(h)
			if f == fateReturns {
				in.returns[h.serial] = struct{}{}
			}
		case f == fateReturns:
			h.detach(fateOver)
		default:
			h.detach(fateOrphan)
		}
	}
}
