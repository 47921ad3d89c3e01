// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// This file lets a test read a queue as a JetStream pull consumer does. Pulled deliveries are not tied
// to a connection, and their ack timeouts expire without any notification.

// Pull delivers up to n ready messages, oldest first.
func (b *Broker) Pull(queue string, profile core.Capabilities, n int) []wire.Item {
	b.mu.Lock()
	defer b.mu.Unlock()
	c, q := puller(profile), b.queue(queue)
	var items []wire.Item
	for len(items) < n && len(q.ready) > 0 {
		r := q.ready[0]
		q.removeReady(r)
		b.deliver(c, r)
		items = append(items, c.batch...)
		r.consumer, c.batch = nil, nil
	}
	return items
}

// SettlePulled applies a verdict to the unacked message with verdict.Identity, even after a redelivery.
func (b *Broker) SettlePulled(queue string, profile core.Capabilities, verdict wire.Item) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.queue(queue).records {
		if r.msg.ID == positionID(verdict.Identity) && r.unacked() {
			kind := core.VerdictKind(verdict.Kind)
			status := b.applyVerdict(puller(profile), r, kind, &verdict)
			b.recordVerdict(r, kind, &verdict, SettleStatus(status))
		}
	}
}

// DeleteDelayed removes a message if it is not due yet, and reports whether it did.
func (b *Broker) DeleteDelayed(queue string, id uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.queue(queue).records {
		if r.msg.ID == id && r.delayAlarm != nil {
			b.finish(r, Acked, "")
			return true
		}
	}
	return false
}

// Unacked counts the messages of a queue that have been delivered and not settled.
func (b *Broker) Unacked(queue string) (n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range b.queue(queue).records {
		if r.unacked() {
			n++
		}
	}
	return n
}

// CanPull reports whether Pull would return a message.
func (v View) CanPull(queue string) bool { return len(v.b.queue(queue).ready) > 0 }

func (r *record) unacked() bool {
	return r.state == Outstanding || r.state == Queued && r.deliveries > 0
}

func puller(profile core.Capabilities) *consumer {
	profile.Order = core.OrderTotal // a requeued message goes ahead of new ones
	return &consumer{profiles: []core.Capabilities{profile}, wantsIdentity: true, unsettled: map[uint64]*record{}}
}
