// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
)

type deliveryDelay struct {
	delay time.Duration
	times int
}

// Lose drops a queue's next n deliveries in transit. The broker treats them as
// unsettled, so their profile decides whether they are redelivered.
func (b *Broker) Lose(queue string, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue(queue).faults.dropsLeft += n
}

// Duplicate makes each of a queue's next n deliveries arrive twice in a row, as if the
// message had been published twice with the same identity.
func (b *Broker) Duplicate(queue string, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue(queue).faults.duplicatesLeft += n
}

// Delay postpones a queue's next n deliveries by d. Later messages overtake them.
func (b *Broker) Delay(queue string, d time.Duration, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queue(queue)
	q.faults.delays = append(q.faults.delays, deliveryDelay{d, n})
}

// Reorder waits until n messages of a queue are ready and delivers them in
// reverse.
func (b *Broker) Reorder(queue string, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue(queue).faults.reorderCount = n
	b.reorderPending = true
	b.dispatch()
}

// takeDelay uses up and returns the injected delay for the next delivery, or 0.
func (f *faults) takeDelay() time.Duration {
	if len(f.delays) == 0 {
		return 0
	}
	d := f.delays[0].delay
	f.delays[0].times--
	if f.delays[0].times <= 0 {
		f.delays = f.delays[1:]
	}
	return d
}

// applyReorder reverses the first n ready messages of a queue, once the queue has the n
// messages that were requested with Reorder.
func (b *Broker) applyReorder() {
	if !b.reorderPending {
		return
	}
	b.reorderPending = false
	for _, name := range b.queueNames {
		q := b.queues[name]
		n := q.faults.reorderCount
		if n == 0 || len(q.ready) < n {
			b.reorderPending = b.reorderPending || n > 0
			continue
		}
		q.faults.reorderCount = 0
		rs := slices.SortedFunc(slices.Values(q.ready), func(a, b *record) int { return cmp.Compare(a.sortKey, b.sortKey) })[:n]
		keys := make([]int64, n)
		for i, r := range rs {
			keys[i] = r.sortKey
		}
		for i, r := range rs {
			q.removeReady(r)
			r.sortKey = keys[n-1-i]
		}
		for _, r := range rs {
			q.pushReady(r)
		}
	}
}

// applyLoss drops the delivery if Lose asked for that, and reports whether it did. A
// dropped delivery uses no credit.
func (b *Broker) applyLoss(c *consumer, r *record, profile core.Capabilities) bool {
	r.lostInTransit = r.queue.faults.dropsLeft > 0
	if !r.lostInTransit {
		return false
	}
	r.queue.faults.dropsLeft--
	if profile.Ack == core.AckNone {
		b.lose(r, "injected message loss")
		return true
	}
	r.setState(Outstanding)
	r.consumer, r.released = c, true
	c.unsettled[r.deliveryID] = r
	if profile.MaxHold > 0 {
		b.setAckDeadline(r, profile, profile.MaxHold)
	}
	b.notify()
	return true
}

// duplicateIDBase keeps the IDs of injected duplicates above all other message IDs.
const duplicateIDBase = 1 << 62

func (b *Broker) applyDuplicate(r *record) {
	q := r.queue
	if q.faults.duplicatesLeft == 0 || r.msg.DuplicateOf != 0 {
		return
	}
	q.faults.duplicatesLeft--
	b.duplicatesInjected++
	dup := &record{msg: r.msg, queue: q, sortKey: r.sortKey, heapIndex: -1, owner: r.owner}
	dup.msg.ID, dup.msg.DuplicateOf = duplicateIDBase+b.duplicatesInjected, r.msg.ID
	q.add(dup)
	q.totals.Duplicates++
	q.pushReady(dup)
}
