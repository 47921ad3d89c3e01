// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/message"
)

// Indexes into the profiles of a QoS 1 or 2 subscription. A QoS 0 subscription has only one profile.
const (
	ProfileAcks   = 0
	ProfileNoAcks = 1
)

// These limits keep a batch to about one frame of the plugin protocol.
const (
	maxBatch   = 256
	frameBytes = 120 << 10
	perMessage = 64 // estimated bytes of framing and header names
)

// Receiver is the receiving and settling part of a [pluginapi.Subscription].
type Receiver struct {
	in    *Intake
	route *Route
	acks  bool // deliveries need acks, because the granted QoS is above 0
	wake  chan struct{}

	// The slices below are reused between calls of Receive and Settle.
	batch      []item
	deliveries []pluginapi.Delivery
	results    []pluginapi.Result

	box   inbox
	voids []*handle
	fault *core.Fault
	// draining means that Receive returns only the messages that the broker would not redeliver.
	draining bool
	stopped  bool
}

func (rc *Receiver) void(h *handle) {
	if !rc.stopped {
		rc.voids = append(rc.voids, h)
		monitor.Signal(rc.wake)
	}
}

// Receive waits for deliveries or voids. It returns io.EOF after StopIntake, or at the end of Drain.
func (rc *Receiver) Receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	for ctx.Err() == nil {
		if b, ok, err := rc.poll(room); ok || err != nil {
			return b, err
		}
		select {
		case <-rc.wake:
		case <-ctx.Done():
		}
	}
	return pluginapi.Batch{}, context.Cause(ctx)
}

// poll is like Receive, but does not wait.
func (rc *Receiver) poll(room pluginapi.Room) (b pluginapi.Batch, ok bool, err error) {
	rc.in.mu.Lock()
	b.Voids, rc.voids = groupVoids(rc.voids), nil
	if rc.stopped || rc.in.closed || rc.draining && len(rc.box.items) == 0 {
		err = io.EOF
	} else {
		rc.fill(room)
		if rc.fault != nil && len(rc.box.items) == 0 {
			err = rc.fault
		}
	}
	rc.in.unlock()
	rc.in.refill()

	clear(rc.deliveries)
	if len(rc.batch)+len(b.Voids) == 0 {
		return b, false, err
	}
	b.Deliveries, err = rc.decode()
	rc.clearBatch()
	return b, true, err
}

// clearBatch empties rc.batch and frees its disk space. It runs without the mutex.
func (rc *Receiver) clearBatch() {
	var blobs []*blob
	for _, it := range rc.batch {
		if it.spilled != nil {
			blobs = append(blobs, it.spilled)
		}
	}
	rc.in.store.release(blobs...)
	clear(rc.batch)
	rc.batch = rc.batch[:0]
}

// fill moves messages from the inbox to rc.batch.
func (rc *Receiver) fill(room pluginapi.Room) {
	in, size := rc.in, 0
	for len(rc.box.items) > 0 && len(rc.batch) < min(room.Messages, maxBatch) && int64(size) < room.Bytes {
		next := &rc.box.items[0]
		// Drain keeps only messages that end with this process, so they do not wait for a reconnect.
		if !rc.draining && in.undecided(next.handle) || size > 0 && size+next.size > frameBytes {
			return
		}
		it := rc.box.remove(0)
		in.unreserve(&it)
		h := it.handle
		late := it.deadline != 0 && time.Now().UnixMilli() >= it.deadline
		switch {
		case h != nil && h.fate == fateOver: // a redelivery of this message is later in the queue
			in.discard(&it)
			continue
		case !h.queued():
			it.handle = nil
		case late || !rc.acks: // the message has expired, or the subscription has no acks, so ack it here
			in.settle(h)
			it.handle = nil
		default:
			h.fate = fateHanded
		}
		if late {
			in.warnings.count(expired, it.topic())
			in.discard(&it)
			continue
		}
		rc.batch = append(rc.batch, it)
		size += it.size + perMessage
	}
}

// undecided reports whether h must stay queued until a reconnect shows whether the broker will redeliver it.
func (in *Intake) undecided(h *handle) bool {
	return h.queued() && h.entry.qos == 1 && (in.live == nil || h.entry.link != in.number)
}

// decode converts rc.batch to deliveries. It runs without the mutex.
func (rc *Receiver) decode() ([]pluginapi.Delivery, error) {
	rc.deliveries = rc.deliveries[:0]
	carries := make([]byte, 0, len(rc.batch)*carry.Size)
	for _, it := range rc.batch {
		p, err := rc.in.load(&it)
		if err != nil {
			return rc.deliveries, err
		}
		var d pluginapi.Delivery
		d.Message, d.Undecodable = message.Decode(p)
		if it.handle != nil {
			d.Handle = it.handle
		} else if rc.acks {
			d.Profile = ProfileNoAcks
		}
		carries = carry.Append(carries[len(carries):], &carry.Carry{
			Instance: rc.in.c.Instance, Serial: it.serial, ID: p.PacketID, QoS: p.QoS, Deadline: it.deadline,
		})
		d.Carry = slices.Clip(carries)
		rc.deliveries = append(rc.deliveries, d)
	}
	return rc.deliveries, nil
}

func groupVoids(handles []*handle) (voids []pluginapi.Void) {
	for _, returns := range []bool{true, false} {
		v := pluginapi.Void{Returns: returns}
		for _, h := range handles {
			if (h.fate == fateReturns) == returns {
				v.Handles = append(v.Handles, h)
			}
		}
		if len(v.Handles) > 0 {
			voids = append(voids, v)
		}
	}
	return voids
}

// Drain takes no more messages from the route, and returns to it those that the broker will redeliver.
// Receive delivers the others. Later calls do nothing.
func (rc *Receiver) Drain() {
	rt, in := rc.route, rc.in
	in.mu.Lock()
	defer in.unlock()
	if rc.stopped || rc.draining {
		return
	}
	rc.draining = true
	rt.leave(rc)
	for _, it := range rc.box.drain() {
		if in.persistent && it.handle.queued() {
			rt.box.push(it)
		} else {
			rc.box.push(it)
		}
	}
	monitor.Signal(rc.wake)
}

// StopIntake returns the queued messages to the route. Settle keeps working.
func (rc *Receiver) StopIntake() {
	rt, in := rc.route, rc.in
	in.mu.Lock()
	defer in.unlock()
	if rc.stopped {
		return
	}
	rc.stopped = true
	rt.leave(rc)
	switch next := rt.next(); {
	case in.closed || rt.removed:
		in.abandon(&rc.box)
	case next != nil:
		rc.box.moveTo(&next.box, next)
		monitor.Signal(next.wake)
	default:
		for _, it := range rc.box.drain() {
			if it.handle.queued() {
				rt.box.push(it)
			} else {
				in.warnings.unread++
				in.discard(&it)
			}
		}
	}
	monitor.Signal(rc.wake)
}

// Close stops the receiver and releases its deliveries without acking them.
func (rc *Receiver) Close() {
	rc.StopIntake()
	rc.in.mu.Lock()
	defer rc.in.unlock()
	for _, first := range rc.in.ids {
		for _, e := range append([]*entry{first}, first.followers...) {
			for _, h := range slices.Clone(e.handles) {
				if h.receiver == rc && h.fate == fateHanded {
					h.release()
				}
			}
		}
	}
	rc.voids = nil
}
