// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"slices"

	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// deferredReceipt is a publish receipt that the broker holds back until the plugin has
// passed the published message to the host. Otherwise the host could have all its
// receipts, see no pending deliveries, and stop before the message arrives.
//
// A receipt is not held back if the subscription has no credit. That is safe, because a
// host does not stop while it withholds credit.
type deferredReceipt struct {
	peer *peer
	item wire.Item
	seq  uint64 // the delivery's sequence number in its subscription
}

// sendOrDeferReceipts sends the receipts in f, except those whose messages a plugin has
// yet to pass to the host. It is used with SyncWithHost.
func (b *Broker) sendOrDeferReceipts(p *peer, f *wire.Frame, stored []*record) {
	immediate := f.Items[:0]
	for i, r := range stored {
		if r != nil && r.lastConsumer != nil && r.lastConsumer.awaitsHandoff(r.lastSeq) {
			r.lastConsumer.deferredReceipts = append(r.lastConsumer.deferredReceipts, deferredReceipt{p, f.Items[i], r.lastSeq})
			continue
		}
		immediate = append(immediate, f.Items[i])
	}
	f.Items = immediate
	if len(immediate) > 0 {
		p.send(f)
	}
}

// awaitsHandoff reports whether the plugin has yet to pass delivery number seq to the
// host, and can still do so.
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
