// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// handlePublish stores the messages in f, sends their receipts and dispatches them.
func (b *Broker) handlePublish(p *peer, f *wire.Frame) {
	receipts := &wire.Frame{Kind: wire.Receipts, Req: f.Req}
	var held *queue
	var stored []*record // the stored record for each entry of receipts.Items
	for i := range f.Items {
		it := &f.Items[i]
		q := b.queue(it.Name)
		receipt := wire.Item{ID: it.ID, Kind: wire.StatusConfirmed}
		m := Message{
			Headers: it.Headers, Payload: it.Payload, Publisher: p.endpoint, Purpose: it.Kind, Carry: it.Carry,
			DedupID: it.Text, DeliverAfter: it.Dur, Options: it.Options, Profile: it.Profile,
		}
		injected := q.faults.takePublishFault(m)
		if b.totalLimit > 0 && b.messageCount >= b.totalLimit {
			b.limitReached = true
			injected = &PublishFault{Status: PublishRefused, Fault: newFault(core.FaultExhausted, false, "the broker reached its limit of %d messages", b.messageCount)}
		}
		injected = p.followChain(q, it.Link, injected)
		if injected != nil {
			receipt.Kind, receipt.Fault = uint8(injected.Status), injected.Fault
		}
		var r *record
		if injected == nil || injected.Applied {
			r, receipt.Flag = b.store(p, q, it, m)
			b.forwardIfReply(r, it)
		}
		if q.faults.heldReceipts != nil {
			held = q
			q.faults.heldReceipts.add(p, receipt)
			continue
		}
		receipts.Items = append(receipts.Items, receipt)
		stored = append(stored, r)
	}
	if held != nil {
		b.notify()
	}
	if b.syncWithHost {
		b.dispatch()
		b.sendOrDeferReceipts(p, receipts, stored)
		return
	}
	if len(receipts.Items) > 0 {
		p.send(receipts)
	}
	b.dispatch()
}

// followChain returns the fault for a publish, or nil. Like the Kafka plugin, it refuses a chained
// publish unless the chain's previous message succeeded on this connection.
func (p *peer) followChain(q *queue, link wire.Link, injected *PublishFault) *PublishFault {
	switch {
	case link.Chain == 0:
	case link.Index > 0 && link != p.nextLinks[q]:
		return &PublishFault{Status: PublishRefused, Fault: newFault(core.FaultCanceled, false, "an earlier message of the chain was not confirmed")}
	case injected != nil:
		delete(p.nextLinks, q)
	default:
		p.nextLinks[q] = wire.Link{Chain: link.Chain, Index: link.Index + 1}
	}
	return injected
}

// store adds a published message to q according to the destination's dedup and
// retention settings. It returns a nil record for a duplicate. unrouted means that the
// message was lost for lack of a subscriber.
func (b *Broker) store(p *peer, q *queue, it *wire.Item, m Message) (r *record, unrouted bool) {
	if it.Dedup && m.DedupID != "" {
		if q.dedupIDs[m.DedupID] {
			return nil, false
		}
		q.dedupIDs[m.DedupID] = true
	}
	r = b.appendMessage(q, m)
	switch core.Retention(it.Retain) {
	case core.RetainTransport:
	case core.RetainProcess:
		r.owner = p
	case core.RetainNothing:
		for _, c := range b.consumers {
			if c.matches(q.name) {
				return r, false
			}
		}
		b.lose(r, "no subscriber")
		return r, true
	}
	return r, false
}
