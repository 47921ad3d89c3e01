// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"slices"
	"unique"

	"github.com/eclipse/paho.golang/packets"
)

// item is a queued message.
type item struct {
	publish  *packets.Publish      // the packet; nil if it was spilled to disk
	spilled  *blob                 // the packet on disk, or nil
	name     unique.Handle[string] // the start of the topic name; set only if the packet was spilled
	handle   *handle               // the delivery's ack state; nil if the message needs no ack
	volatile bool                  // the message counts against the QoS 0 limits (Intake.volatile)
	excess   bool                  // the message arrived beyond the receive maximum, and counts in Intake.excess
	resident bool                  // the packet counts against the memory limit (Config.Resident)
	deadline int64                 // expiry in Unix milliseconds, or 0
	serial   uint64
	size     int
}

func (it *item) memory() int64 { return int64(it.size) + itemOverhead }

// topic returns the message's topic for a warning. The topic of a spilled message may be truncated.
func (it *item) topic() string {
	if it.spilled != nil {
		return it.name.Value()
	}
	return it.publish.Topic
}

// inbox is a queue of messages in arrival order.
type inbox struct {
	items    []item
	volatile int
}

func (b *inbox) push(it item) {
	b.items = append(b.items, it)
	if it.volatile {
		b.volatile++
	}
}

// remove takes out item i. It is cheap near the front.
func (b *inbox) remove(i int) item {
	it := b.items[i]
	copy(b.items[1:], b.items[:i])
	b.items[0] = item{}
	b.items = b.items[1:]
	if it.volatile {
		b.volatile--
	}
	return it
}

// drain empties the inbox and returns its items.
func (b *inbox) drain() []item {
	items := b.items
	*b = inbox{}
	return items
}

// moveTo moves all items to another inbox. owner is that inbox's receiver, and may be nil.
func (b *inbox) moveTo(to *inbox, owner *Receiver) {
	for _, it := range b.drain() {
		if it.handle != nil {
			it.handle.receiver = owner
		}
		to.push(it)
	}
}

// reserve counts a message that needs no ack against the QoS 0 limits. It reports false if there is no room.
func (in *Intake) reserve(it *item) bool {
	next := usage{in.volatile.messages + 1, in.volatile.bytes + int64(it.size)}
	tooMany := in.c.QoS0Messages > 0 && next.messages > in.c.QoS0Messages
	tooLarge := in.c.QoS0Bytes > 0 && next.bytes > in.c.QoS0Bytes && next.messages > 1
	if tooMany || tooLarge {
		in.warnings.count(dropped, it.topic())
		return false
	}
	in.volatile, it.volatile = next, true
	return true
}

// unreserve removes an item from the intake's budgets.
func (in *Intake) unreserve(it *item) {
	if it.volatile {
		in.volatile.messages--
		in.volatile.bytes -= int64(it.size)
	}
	if it.excess {
		in.excess -= it.memory()
	}
	if it.resident {
		in.c.Resident.Add(-it.packetMemory())
	}
	it.volatile, it.excess, it.resident = false, false, false
}

// discard frees the memory and disk space of an item that will not be delivered.
func (in *Intake) discard(it *item) {
	in.unreserve(it)
	if it.spilled != nil {
		in.discarded = append(in.discarded, it.spilled)
	}
}

// dropOldest drops the oldest message that needs no ack. The inbox must contain such a message.
func (in *Intake) dropOldest(b *inbox) {
	it := b.remove(slices.IndexFunc(b.items, func(it item) bool { return it.volatile }))
	in.discard(&it)
	in.warnings.count(dropped, it.topic())
}

// abandon empties an inbox without acking.
func (in *Intake) abandon(b *inbox) {
	for _, it := range b.drain() {
		if it.handle == nil || it.handle.fate == fateOrphan || !in.persistent {
			in.warnings.unread++
		}
		if it.handle.queued() {
			it.handle.release()
		}
		in.discard(&it)
	}
}
