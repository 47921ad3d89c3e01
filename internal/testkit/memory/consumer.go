// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// sentDelivery is a delivery from a source without acks.
type sentDelivery struct {
	r   *record
	seq uint64 // the delivery's sequence number in its subscription, from 1
}

// consumer is one open subscription. Broker.mu guards its fields.
type consumer struct {
	peer          *peer
	subID         uint32
	name          string // a queue, or a pattern that ends with *
	profiles      []core.Capabilities
	wantsIdentity bool
	membership    *membership // nil unless the subscription has a group

	// The messages and bytes delivered so far, and the limits that the plugin's credit
	// puts on those totals.
	sentCount, sentBytes uint64
	maxCount, maxBytes   uint64
	unsettled            map[uint64]*record // by delivery ID
	awaitingHandoff      []sentDelivery     // deliveries that need no ack, and that the plugin may not have passed on yet
	batch                []wire.Item
	batchSize            int
	caughtUp, ended      bool
	// unreleased holds deliveries from a source without acks, by ID, until the host
	// releases them.
	unreleased       map[uint64]*record
	handedOff        uint64 // number of deliveries that the plugin has passed to the host
	intakeStopped    bool   // the plugin will pass no more deliveries to the host
	deferredReceipts []deferredReceipt
}

// The limits of one Deliver frame.
const (
	maxBatchItems = 256
	maxBatchBytes = 128 << 10
)

func (c *consumer) matches(queue string) bool { return c.peer.b.matches(c.name, queue) }

func (b *Broker) matches(subscription, queue string) bool {
	if b.match == nil {
		return Matches(subscription, queue)
	}
	return subscription == queue || b.match(subscription, queue)
}

// setCredit sets the limits on the total messages and bytes to deliver. It also stops
// tracking the deliveries that the plugin has already passed to the host.
func (c *consumer) setCredit(handedOff, count, bytes uint64) {
	c.maxCount, c.maxBytes = count, bytes
	c.awaitingHandoff = slices.DeleteFunc(c.awaitingHandoff, func(s sentDelivery) bool { return s.seq <= handedOff })
	c.sendDeferredReceipts()
}

func (c *consumer) hasCredit() bool {
	return !c.ended && c.sentCount < c.maxCount && c.sentBytes < c.maxBytes
}

// profile returns the index and capabilities of the profile that r is delivered under.
func (c *consumer) profile(r *record) (uint32, core.Capabilities) {
	i := r.msg.Profile
	if int(i) >= len(c.profiles) {
		i = 0
	}
	return i, c.profiles[i]
}

func (b *Broker) consumer(p *peer, sub uint32) *consumer {
	for _, c := range b.consumers {
		if c.peer == p && c.subID == sub {
			return c
		}
	}
	return nil
}

// queuesOf returns the queues that a subscription reads, in order of creation.
func (b *Broker) queuesOf(c *consumer) []*queue {
	if !strings.HasSuffix(c.name, "*") {
		own := b.queue(c.name)
		if b.match == nil {
			return []*queue{own}
		}
	}
	var qs []*queue
	for _, name := range b.queueNames {
		if c.matches(name) {
			qs = append(qs, b.queues[name])
		}
	}
	return qs
}

func (b *Broker) subscribe(p *peer, f *wire.Frame) *core.Fault {
	if len(f.Profiles) == 0 {
		return newFault(core.FaultInvalid, false, "subscribe to %q: no profile", f.Name)
	}
	if b.consumer(p, f.Sub) != nil {
		return newFault(core.FaultConflict, false, "subscribe to %q: the subscription ID is already in use", f.Name)
	}
	b.subscribed[f.Name] = true
	c := &consumer{
		peer: p, subID: f.Sub, name: f.Name, profiles: f.Profiles, wantsIdentity: f.Flag,
		unsettled: map[uint64]*record{}, unreleased: map[uint64]*record{},
	}
	b.consumers = append(b.consumers, c)
	if f.Num > 0 {
		c.membership = &membership{group: b.group(f.Name), timeout: time.Duration(f.Num)}
		b.join(c)
	}
	b.notify()
	return nil
}

// unsubscribe closes a subscription cleanly. Deliveries that the plugin never passed to
// the host are requeued and do not count as attempts.
func (b *Broker) unsubscribe(p *peer, f *wire.Frame) {
	c := b.consumer(p, f.Sub)
	if c == nil {
		return
	}
	unread := map[uint64]bool{}
	for i := range f.Items {
		unread[f.Items[i].ID] = true
	}
	rs := slices.Collect(maps.Values(c.unsettled))
	for _, s := range c.awaitingHandoff {
		rs = append(rs, s.r)
	}
	for _, r := range rs {
		if unread[r.deliveryID] && (r.state == Sent || r.state == Outstanding) {
			r.deliveries--
			r.queue.totals.Deliveries--
			b.requeue(r, core.OrderTotal, 0)
		}
	}
	b.detach(c)
	b.leave(c, Left)
}

// detach removes a subscription. Each unsettled delivery is handled according to its
// profile's Unsettled mode.
func (b *Broker) detach(c *consumer) {
	b.consumers = slices.DeleteFunc(b.consumers, func(o *consumer) bool { return o == c })
	c.intakeStopped = true
	c.recordHandoff(c.handedOff)
	for _, r := range c.outstanding() {
		switch profile := c.profiles[r.profile]; profile.Unsettled {
		case core.UnsettledLost:
			b.lose(r, "the connection closed")
		case core.UnsettledOnDisconnect, core.UnsettledOnRebalance:
			b.requeue(r, profile.Order, 0)
		case core.UnsettledOnResume:
			r.consumer, r.session = nil, c.peer.session
		case core.UnsettledOnTimeout:
			r.consumer = nil // its ack deadline keeps running
		}
	}
	c.unsettled = nil
}

// outstanding returns the unsettled records in order of delivery.
func (c *consumer) outstanding() []*record {
	return slices.SortedFunc(maps.Values(c.unsettled), func(a, b *record) int {
		return cmp.Compare(a.deliveryID, b.deliveryID)
	})
}

// dispatch delivers ready messages round-robin to the subscriptions that have credit.
// The caller holds b.mu.
func (b *Broker) dispatch() {
	if b.closed {
		return
	}
	b.applyReorder()
	for more := true; more && !b.limitReached; {
		more = false
		for _, c := range b.consumers {
			if !c.hasCredit() {
				continue
			}
			if r := b.takeNext(c); r != nil {
				b.deliver(c, r)
				more = true
			}
		}
	}
	for _, c := range b.consumers {
		c.flush()
		b.reportIfDrained(c)
	}
}

// takeNext removes and returns the first ready record in a subscription's queues, or
// nil.
func (b *Broker) takeNext(c *consumer) *record {
	for {
		var first *record
		for _, q := range b.queuesOf(c) {
			if q.paused || q.faults.reorderCount > 0 {
				continue
			}
			if r := b.firstReadable(q, c); r != nil && (first == nil || r.sortKey < first.sortKey) {
				first = r
			}
		}
		if first == nil {
			return nil
		}
		first.queue.removeReady(first)
		d := first.queue.faults.takeDelay()
		if d == 0 {
			return first
		}
		b.enqueueAfter(first, d)
	}
}

// firstReadable returns the first ready record that no other connection or member owns.
func (b *Broker) firstReadable(q *queue, c *consumer) *record {
	if len(q.ready) == 0 {
		return nil
	}
	locked := q.lockedKeys(c)
	readable := func(r *record) bool {
		return (r.owner == nil || r.owner == c.peer) && b.mayRead(c, r) && (locked == nil || !locked[r.key()])
	}
	if r := q.ready[0]; readable(r) {
		return r
	}
	var first *record
	for _, r := range q.ready {
		if readable(r) && (first == nil || r.sortKey < first.sortKey) {
			first = r
		}
	}
	return first
}

// deliver adds a record to a subscription's next Deliver frame.
func (b *Broker) deliver(c *consumer, r *record) {
	i, profile := c.profile(r)
	b.deliveryCount++
	r.deliveries++
	r.queue.totals.Deliveries++
	r.deliveryID, r.profile, r.session, r.released = b.deliveryCount, i, "", false
	if profile.OrdersKeys {
		r.lockedKey, r.queue.locksKeys = r.key(), true
	}
	b.limitReached = b.limitReached || b.totalLimit > 0 && b.deliveryCount >= b.totalLimit
	b.checkRedeliveryLimit(r)
	if b.applyLoss(c, r, profile) {
		return
	}
	if profile.Ack == core.AckNone {
		c.unreleased[r.deliveryID] = r
		b.finish(r, Sent, "")
		c.awaitingHandoff = append(c.awaitingHandoff, sentDelivery{r: r, seq: c.sentCount + 1})
	} else {
		r.setState(Outstanding)
		r.consumer = c
		c.unsettled[r.deliveryID] = r
		if profile.MaxHold > 0 {
			b.setAckDeadline(r, profile, profile.MaxHold)
		}
	}
	it := wire.Item{
		ID: r.deliveryID, Name: cmp.Or(r.msg.DeliverAs, r.msg.Queue), Headers: r.msg.Headers, Payload: r.msg.Payload,
		Scope: r.msg.Scope, Profile: i, Time: r.msg.PublishedAt.UnixNano(), Fault: r.msg.Undecodable,
		Position: binary.BigEndian.AppendUint64(nil, r.msg.ID),
		Carry:    append([]byte("carry "), r.msg.Payload[:min(len(r.msg.Payload), 64)]...),
	}
	if c.membership != nil {
		it.Scope = partitionOf(r)
	}
	if profile.Counts == core.CountNative {
		it.Attempt = r.deliveries
	}
	if c.wantsIdentity {
		it.Identity = binary.BigEndian.AppendUint64(nil, cmp.Or(r.msg.DuplicateOf, r.msg.ID))
	}
	b.applyDuplicate(r)
	c.caughtUp = false
	c.sentCount++
	r.lastConsumer, r.lastSeq = c, c.sentCount
	c.sentBytes += creditSize(r.msg)
	if n := it.Size(); len(c.batch) > 0 && c.batchSize+n > maxBatchBytes || len(c.batch) == maxBatchItems {
		c.flush()
	}
	c.batch = append(c.batch, it)
	c.batchSize += it.Size()
	b.notify()
}

func creditSize(m Message) uint64 {
	n := len(m.Payload)
	for _, h := range m.Headers {
		n += len(h.Name) + len(h.Value)
	}
	return uint64(n)
}

func (c *consumer) flush() {
	if len(c.batch) > 0 {
		c.peer.send(&wire.Frame{Kind: wire.Deliver, Sub: c.subID, Items: c.batch})
		c.batch, c.batchSize = nil, 0
	}
}

// reportIfDrained sends End or CaughtUp to a subscription that has read all its
// messages, if the test asked for that.
func (b *Broker) reportIfDrained(c *consumer) {
	if b.syncWithHost && c.maxCount == 0 {
		// Without credit the subscription could not receive a new message, so it is not
		// caught up.
		return
	}
	if b.syncWithHost && len(c.unreleased) > 0 {
		// The host may still publish a retry copy of a message that it has not released. The
		// subscription may then lack the credit to receive that copy.
		return
	}
	end, catchUp := true, true
	qs := b.queuesOf(c)
	for _, q := range qs {
		if len(q.ready) > 0 || b.syncWithHost && q.pending() > 0 {
			return
		}
		end = end && q.endWhenDrained && q.totals.Queued == 0 // no delayed message is left
		catchUp = catchUp && (q.reportsCaughtUp || q.endWhenDrained || b.catchUpAll)
	}
	switch {
	case len(qs) == 0 && !b.catchUpAll || c.ended:
	case end && len(qs) > 0:
		c.ended = true
		c.peer.send(&wire.Frame{Kind: wire.End, Sub: c.subID})
	case catchUp && !c.caughtUp:
		c.caughtUp = true
		c.peer.send(&wire.Frame{Kind: wire.CaughtUp, Sub: c.subID})
	}
}

// setAckDeadline voids a record's delivery after d unless it is settled first.
func (b *Broker) setAckDeadline(r *record, profile core.Capabilities, d time.Duration) {
	if r.ackDeadline != nil {
		r.ackDeadline.Stop()
	}
	delivery := r.deliveryID
	r.ackDeadline = b.after(d, func() {
		if r.state == Outstanding && r.deliveryID == delivery {
			b.void([]*record{r}, profile.Unsettled != core.UnsettledLost, "the ack deadline expired")
		}
	})
}

// void invalidates deliveries and notifies their subscriptions. The argument redeliver
// says whether the messages are requeued or lost.
func (b *Broker) void(rs []*record, redeliver bool, reason string) {
	ids := map[*consumer][]wire.Item{}
	var order []*consumer
	for _, r := range rs {
		profile := core.Capabilities{Order: core.OrderTotal}
		if c := r.consumer; c != nil {
			if ids[c] == nil {
				order = append(order, c)
			}
			ids[c] = append(ids[c], wire.Item{ID: r.deliveryID})
			profile = c.profiles[r.profile]
		}
		if redeliver {
			b.requeue(r, profile.Order, 0)
		} else {
			b.lose(r, reason)
		}
	}
	for _, c := range order {
		c.peer.send(&wire.Frame{Kind: wire.Voided, Sub: c.subID, Items: ids[c], Flag: len(c.unsettled) == 0, Flag2: redeliver})
	}
}
