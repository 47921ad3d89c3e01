// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

const replyHeader = "reply-to"

// inbox is the temporary reply address of one request.
type inbox struct {
	p            *peer
	req          uint64
	deliverReply bool // false if an injected fault drops the reply
}

// Respond makes the broker reply to a queue's requests with the result of f. f runs
// without the broker's lock.
func (b *Broker) Respond(queue string, f func(Message) Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.responders[queue] = f
}

// Responding returns the number of running Respond callbacks.
func (v View) Responding() int { return v.b.activeResponders }

// handleRequest passes a request to the queue's Respond callback. Without one, it
// queues the request for a subscriber, with a new inbox in the reply-to header.
// Injected publish faults also apply to requests.
func (b *Broker) handleRequest(p *peer, f *wire.Frame) {
	if len(f.Items) != 1 {
		p.send(reply(f.Req, newFault(core.FaultInvalid, false, "a request must contain exactly one message")))
		return
	}
	it := &f.Items[0]
	m := Message{
		Queue: it.Name, Headers: it.Headers, Payload: it.Payload, Publisher: p.endpoint, Purpose: it.Kind, Options: it.Options,
	}
	deliverReply := true
	if q := b.queues[it.Name]; q != nil {
		injected := q.faults.takePublishFault(m)
		switch {
		case injected != nil && injected.Status == PublishRefused:
			p.send(reply(f.Req, injected.Fault))
			return
		case injected != nil && !injected.Applied:
			return // the request is lost
		case b.responders[it.Name] != nil && q.faults.dropsLeft > 0:
			q.faults.dropsLeft--
			return
		}
		deliverReply = injected == nil
	}
	switch responder := b.responders[it.Name]; {
	case responder != nil:
		b.runResponder(p, f.Req, responder, m, deliverReply)
	case !b.wasSubscribed(it.Name):
		p.send(reply(f.Req, newFault(core.FaultNotFound, false,
			"no responder for requests to %q: no subscription reads it, and Broker.Respond was not called for it", it.Name)))
	case b.totalLimit > 0 && b.messageCount >= b.totalLimit:
		b.limitReached = true
		p.send(reply(f.Req, newFault(core.FaultExhausted, false, "the broker reached its limit of %d messages", b.messageCount)))
	default:
		b.inboxesCreated++
		to := "_reply." + strconv.FormatUint(b.inboxesCreated, 10)
		b.inboxes[to] = inbox{p: p, req: f.Req, deliverReply: deliverReply}
		m.Headers = slices.DeleteFunc(slices.Clone(m.Headers), func(h core.Header) bool { return strings.EqualFold(h.Name, replyHeader) })
		m.Headers = append(m.Headers, core.Header{Name: replyHeader, Value: []byte(to)})
		b.appendMessage(b.queue(it.Name), m)
		b.dispatch()
	}
}

func (b *Broker) runResponder(p *peer, req uint64, responder func(Message) Message, m Message, deliverReply bool) {
	b.activeResponders++
	b.wg.Go(func() {
		defer func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.activeResponders--
			b.notify()
		}()
		m := responder(m)
		b.mu.Lock()
		defer b.mu.Unlock()
		if deliverReply {
			b.sendReply(p, req, m)
		}
	})
}

func (b *Broker) sendReply(p *peer, req uint64, m Message) {
	r := reply(req, nil)
	r.Items = []wire.Item{{Name: m.Queue, Headers: m.Headers, Payload: m.Payload}}
	p.send(r)
}

// forwardIfReply sends a message published to an inbox to the requester. It acks the
// message, so that no subscription receives it.
func (b *Broker) forwardIfReply(r *record, it *wire.Item) {
	in, ok := b.inboxes[it.Name]
	if !ok || r == nil {
		return
	}
	delete(b.inboxes, it.Name)
	b.finish(r, Acked, "")
	if in.deliverReply {
		b.sendReply(in.p, in.req, r.msg)
	}
}

func (b *Broker) dropInboxes(p *peer) {
	maps.DeleteFunc(b.inboxes, func(_ string, in inbox) bool { return in.p == p })
}
