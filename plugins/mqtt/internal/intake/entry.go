// SPDX-License-Identifier: Apache-2.0

package intake

import "slices"

// entry is a QoS 1 or 2 packet whose exchange is not complete.
type entry struct {
	id       uint16
	qos      byte
	state    state
	released bool   // a receiver gave it up, so it must not be acked
	link     uint64 // the link that it last arrived on
	hash     uint64
	handles  []*handle // that are still unsettled
}

type state uint8

const (
	stateHeld     state = iota // queued or in flight
	stateSettled               // all receivers have acked, but the ack is not sent yet
	stateReceived              // PUBREC is sent and PUBREL is due
)

// handle is one subscription's delivery of a packet.
type handle struct {
	delivered
	entry    *entry // nil unless fate is fateQueued or fateHanded
	receiver *Receiver
	fate     fate
}

// delivered identifies a delivery, as its carry does.
type delivered struct {
	link uint64
	id   uint16
}

type fate uint8

const (
	fateQueued  fate = iota // in an inbox
	fateHanded              // in flight at the host
	fateOver                // acked, released or replaced by a redelivery
	fateReturns             // void, and the broker will redeliver it
	fateGone                // void, and the broker has forgotten it
	fateOrphan              // still in an inbox, but the broker has forgotten it
)

func (e *entry) newHandle(rc *Receiver) *handle {
	h := &handle{delivered: delivered{e.link, e.id}, entry: e, receiver: rc}
	e.handles = append(e.handles, h)
	return h
}

func (h *handle) queued() bool { return h != nil && h.fate == fateQueued }

func (h *handle) detach(f fate) {
	h.entry.handles = slices.DeleteFunc(h.entry.handles, func(other *handle) bool { return other == h })
	h.entry, h.fate = nil, f
}

// release gives up a delivery. Its packet stays unacked and keeps its slot.
func (h *handle) release() {
	h.entry.released = true
	h.detach(fateOver)
}

// void forgets e and ends its deliveries with fateReturns or fateGone.
func (in *Intake) void(e *entry, f fate) {
	delete(in.ids, e.id)
	for len(e.handles) > 0 {
		switch h := e.handles[0]; {
		case h.fate == fateHanded:
			h.detach(f)
			h.receiver.void(h)
			if f == fateReturns {
				in.returns[h.delivered] = struct{}{}
			}
		case f == fateReturns:
			h.detach(fateOver)
		default:
			h.detach(fateOrphan)
		}
	}
}
