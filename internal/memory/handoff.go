// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"slices"

	"github.com/longshore-go/longshore/internal/memory/wire"
)

// deferredReceipt is the receipt of a message that was delivered to a plugin but not
// yet handed off to the host. The receipt waits for the handoff, because a host that
// has all its receipts and whose subscriptions have caught up would stop.
//
// A receipt does not wait for a subscription without credit. Such a subscription hands
// off nothing until the host grants more, and a host does not stop while it withholds
// credit.
type deferredReceipt struct {
	peer *peer
	item wire.Item
	seq  uint64 // position among the subscription's deliveries
}

// sendOrDeferReceipts sends the receipts in f, but defers those whose messages await a
// handoff. It is used with SyncWithHost, where plugins report their handoffs.
func (b *Broker) sendOrDeferReceipts(p *peer, f *wire.Frame, stored []*record) {
	immediate := f.Items[:0]
	for i, r := range stored {
		if r != nil && r.lastConsumer != nil && r.lastConsumer.awaitsHandoff(r.lastSeq) {
			r.lastConsumer.deferredReceipts = append(r.lastConsumer.deferredReceipts, deferredReceipt{p, f.Items[i], r.lastSeq})
			continue
		}
		immediate = append(immediate, f.Items[i])
	}
	if f.Items = immediate; len(immediate) > 0 {
		p.send(f)
	}
}

// awaitsHandoff reports whether the plugin has yet to hand off delivery seq and is
// still able to.
func (c *consumer) awaitsHandoff(seq uint64) bool {
	return !c.intakeStopped && seq > c.handedOff && seq <= c.maxCount
}

func (c *consumer) recordHandoff(n uint64) {
	c.handedOff = n
	c.sendDeferredReceipts()
}

func (c *consumer) sendDeferredReceipts() {
	c.deferredReceipts = slices.DeleteFunc(c.deferredReceipts, func(e deferredReceipt) bool {
		if c.awaitsHandoff(e.seq) {
			return false
		}
		e.peer.send(&wire.Frame{Kind: wire.Receipts, Items: []wire.Item{e.item}})
		return true
	})
}
