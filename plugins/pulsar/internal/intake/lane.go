// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"container/list"
	"context"
	"slices"
	"time"

	lib "github.com/apache/pulsar-client-go/pulsar"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

// Acks are remembered for a while, to filter out redeliveries.
const (
	duplicateWindow = 10 * time.Second // how long to remember an ack, since a redelivery may already be in transit
	batchMemory     = 10 * time.Minute // how long to remember the acks of a partly acked batch
	maxRemembered   = 1 << 16          // the limit on remembered messages
)

const (
	// maxAckList limits the entries in one ack request.
	maxAckList = 4096
	// While the host holds at least busyDeliveries messages of a shared subscription, acks are collected for
	// ackInterval. A request costs the broker far more than an extra ack does.
	busyDeliveries = 64
	ackInterval    = 5 * time.Millisecond
)

// Broker settles the messages of one partition.
type Broker interface {
	// Ack returns once the broker has confirmed the acks.
	Ack(ids []lib.MessageID) error
	// Nack requests a redelivery. It must not block or call the intake.
	Nack(id lib.MessageID)
}

// Message is a received message.
type Message struct {
	ID           lib.MessageID
	Redeliveries uint32
	Content      pluginapi.Delivery
	Skip         bool // ack the message without delivering it
	// AckThrough is set on an entry's first message. It acks that entry and all earlier ones, and waits for the
	// broker. It is nil if a cumulative ack could cover a message that was never passed to [Lane.Add].
	AckThrough func() error
}

// Lane tracks the messages of one partition.
type Lane struct {
	in     *Intake
	broker Broker
	wake   chan struct{} // wakes sendAcks

	scope                 string // the scope of the lane's deliveries; empty before the first
	entries               map[entryID]*entry
	acks                  []*entry  // entries whose acks are waiting to be sent
	remembered            list.List // idle entries that are kept to filter out redeliveries, oldest first
	rememberedSlots       int
	duplicatesUntil       time.Time
	disconnected, removed bool
	epoch                 int // incremented by dropAcks, to invalidate acks of earlier deliveries
	order                 ackOrder
	cumulative            cumulativeAcks
}

// NewLane adds a partition. Its acks are sent until ctx is done.
func (in *Intake) NewLane(ctx context.Context, b Broker) *Lane {
	l := &Lane{in: in, broker: b, wake: make(chan struct{}, 1), entries: map[entryID]*entry{}}
	in.mu.Lock()
	defer in.mu.Unlock()
	in.lanes[l] = struct{}{}
	in.senders.Go(func() { l.sendAcks(ctx) })
	return l
}

// Blocked returns nil if there is room for Add. Otherwise it returns a channel that is closed when there
// may be room again.
func (l *Lane) Blocked() <-chan struct{} {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	if !l.in.full() {
		return nil
	}
	return l.in.nextProgress()
}

// Unfinished returns how many of the partition's messages are unsettled, and a channel that is closed when that
// may have changed. ok is false if any message is waiting for a delay or a redelivery. A consumer without
// unfinished messages can be replaced without causing duplicates.
func (l *Lane) Unfinished() (n int, progress <-chan struct{}, ok bool) {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	for _, e := range l.entries {
		switch {
		case e.live > e.busy, e.deferred:
			return 0, nil, false
		case e.remembered == nil:
			n += max(e.busy, 1)
		}
	}
	return n, l.in.nextProgress(), true
}

// Unacked counts a partition's unacked messages.
type Unacked struct {
	Retries  int // messages that wait for a delayed retry
	Behind   int // finished messages whose acks wait for an earlier batch
	InFlight int
}

// Unacked returns the current counts.
func (l *Lane) Unacked() (n Unacked) {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	l.each(func(d *delivery) {
		if d.state == held {
			n.Retries++
		} else {
			n.InFlight++
		}
	})
	for _, e := range l.order.entries {
		if e.behind {
			n.Behind += len(e.slots) - e.live
		}
	}
	return n
}

// Add queues the messages of one entry, except those that are in flight or acked.
func (l *Lane) Add(messages []Message) {
	in := l.in
	in.mu.Lock()
	defer in.mu.Unlock()
	defer monitor.Signal(in.wake)
	var e *entry
	if in.config.Profile.Ack != core.AckNone {
		e = l.entry(messages[0].ID)
		e.cancelNack()
		e.nacked, e.retried = false, e.retried || messages[0].Redeliveries > 0
		for i := range e.slots {
			e.slots[i].id = nil
		}
		if in.config.Cumulative {
			l.cumulative.add(e, messages[0].AckThrough)
		}
	}
	for i := range messages {
		m := &messages[i]
		if e != nil && !l.admit(e, m) {
			continue
		}
		in.arrivals++
		d := &delivery{entry: e, id: m.ID, content: m.Content, arrival: in.arrivals}
		d.size = m.Content.Message.Size() + len(m.Content.Carry) + len(m.Content.Position)
		if in.config.Profile.Counts == core.CountNative {
			d.content.Attempt = max(m.Redeliveries+1, 1)
		}
		in.enqueue(d)
	}
	l.order.advance()
}

// admit records m's arrival and reports whether to deliver it.
func (l *Lane) admit(e *entry, m *Message) bool {
	s := e.slot(m.ID)
	s.id, s.acked = m.ID, s.acked || m.Skip
	if s.acked {
		l.scheduleAck(e)
	}
	return !s.acked && s.current == nil
}

// Disconnect drops the queued messages, which the broker will redeliver. Under KeepOrder it also
// does what Reassign does, because the broker can now give the messages to another consumer.
func (l *Lane) Disconnect() {
	l.in.mu.Lock()
	defer l.in.unlock()
	if l.in.config.KeepOrder {
		l.reassign()
	}
	l.disconnected = true
	for _, e := range l.entries {
		// Forget fully acked entries. The broker redelivers one only after a seek, and then it must not be filtered out.
		if e.remembered != nil && e.complete() {
			l.forget(e)
		}
	}
	l.each(func(d *delivery) {
		if d.state == queued {
			l.in.setState(d, finished)
		}
	})
}

// Reset voids all deliveries, after a reconnect. Pending acks are still sent.
func (l *Lane) Reset() {
	l.in.mu.Lock()
	defer l.in.unlock()
	l.disconnected = false
	l.markReassigned()
	l.voidAll()
	monitor.Signal(l.wake)
}

// Clear voids all deliveries and forgets all acks, after a seek.
func (l *Lane) Clear() {
	l.in.mu.Lock()
	defer l.in.unlock()
	l.clear()
}

// Dismiss voids all deliveries and drops their acks, after the broker has closed the consumer. The cause
// may be another consumer's seek, and a late ack would then keep its message from being replayed.
func (l *Lane) Dismiss() {
	l.in.mu.Lock()
	defer l.in.unlock()
	l.markReassigned()
	l.dropAcks()
}

// dropAcks is like the method clear, but also makes later acks of the voided deliveries fail.
func (l *Lane) dropAcks() {
	l.clear()
	l.epoch++
}

// Remove stops tracking the partition. Its deliveries are void and will not be redelivered.
func (l *Lane) Remove() {
	l.in.mu.Lock()
	defer l.in.unlock()
	l.removed = true
	l.clear()
	delete(l.in.lanes, l)
}

func (l *Lane) clear() {
	l.voidAll()
	for _, e := range l.entries {
		l.forget(e)
	}
	l.in.unconfirmed -= len(l.acks)
	l.acks, l.duplicatesUntil, l.order = nil, time.Time{}, ackOrder{}
	l.cumulative = cumulativeAcks{}
}

func (l *Lane) voidAll() {
	if len(l.entries) > 0 {
		l.expectDuplicates()
	}
	l.each(func(d *delivery) {
		if d.outstanding() {
			l.in.voids = append(l.in.voids, d)
		}
		d.entry.cancelNack()
		l.in.setState(d, finished)
	})
}

func (l *Lane) each(f func(*delivery)) {
	for _, e := range l.entries {
		for i := range e.slots {
			if d := e.slots[i].current; d != nil {
				f(d)
			}
		}
	}
}

func (l *Lane) expectDuplicates() { l.duplicatesUntil = time.Now().Add(duplicateWindow) }

// entry finds or creates the entry of a message.
func (l *Lane) entry(id lib.MessageID) *entry {
	key, size := entryID{id.LedgerID(), id.EntryID()}, int(max(id.BatchSize(), 1))
	e := l.entries[key]
	// The batch size can differ if the cluster was wiped and now reuses IDs.
	if e != nil && (len(e.slots) != size || e.remembered != nil && time.Now().After(e.expires)) {
		l.forget(e)
		e = nil
	}
	if e == nil {
		e = &entry{lane: l, id: key, epoch: l.epoch, slots: make([]slot, size)}
		l.entries[key] = e
		if l.in.config.KeepOrder {
			l.order.add(e)
		}
	}
	l.activate(e)
	return e
}

// retire forgets an idle entry, unless its acked messages may arrive again.
func (l *Lane) retire(e *entry) {
	if e.live > 0 || e.scheduled || e.sending || e.behind || e.remembered != nil || l.entries[e.id] != e {
		return
	}
	switch batch, complete := len(e.slots) > 1, e.complete(); {
	case batch && !complete:
		e.expires = time.Now().Add(batchMemory)
	case complete && (e.retried || l.disconnected || !l.duplicatesUntil.IsZero() && time.Now().Before(l.duplicatesUntil)):
		e.expires = time.Now().Add(duplicateWindow)
	default:
		l.forget(e)
		return
	}
	for l.remembered.Len() > 0 {
		oldest, _ := l.remembered.Front().Value.(*entry)
		if l.rememberedSlots < maxRemembered && time.Now().Before(oldest.expires) {
			break
		}
		l.forget(oldest)
	}
	e.remembered = l.remembered.PushBack(e)
	l.rememberedSlots += len(e.slots)
}

// activate takes e off the list of idle entries.
func (l *Lane) activate(e *entry) {
	if e.remembered != nil {
		l.remembered.Remove(e.remembered)
		l.rememberedSlots -= len(e.slots)
		e.remembered = nil
	}
}

func (l *Lane) forget(e *entry) {
	l.activate(e)
	delete(l.entries, e.id)
}

func (l *Lane) scheduleAck(e *entry) {
	if e.scheduled || e.behind {
		return
	}
	l.activate(e)
	e.scheduled = true
	l.in.unconfirmed++
	l.acks = append(l.acks, e)
	if len(l.acks) == 1 {
		monitor.Signal(l.wake)
	}
}

// sendAcks sends one list of acks at a time, and resends it until the broker confirms it.
func (l *Lane) sendAcks(ctx context.Context) {
	const retryDelay = 100 * time.Millisecond
	for ctx.Err() == nil {
		entries, ids, ackThrough := l.takeAcks()
		if len(entries) == 0 {
			select {
			case <-l.wake:
			case <-ctx.Done():
			}
			continue
		}
		confirmed := len(ids) == 0 || l.broker.Ack(ids) == nil
		if confirmed && ackThrough != nil {
			confirmed = ackThrough() == nil
		}
		switch busy := l.finishAcks(entries, confirmed); {
		case !confirmed:
			backoff.Sleep(ctx, retryDelay)
		case busy:
			backoff.Sleep(ctx, ackInterval)
		}
	}
}

func (l *Lane) takeAcks() (entries []*entry, ids []lib.MessageID, ackThrough func() error) {
	l.in.mu.Lock()
	defer l.in.mu.Unlock()
	entries = slices.Clone(l.acks[:min(len(l.acks), maxAckList)])
	l.acks = slices.Delete(l.acks, 0, len(entries))
	ids = make([]lib.MessageID, 0, len(entries))
	for _, e := range entries {
		e.scheduled, e.sending = false, true
		l.cumulative.update(e)
		if !l.in.config.Cumulative || e.ackAlone {
			ids = e.appendAcks(ids)
		}
	}
	return entries, ids, l.cumulative.furthest()
}

// finishAcks records the result of an ack request. It reports whether more acks are likely to follow soon.
func (l *Lane) finishAcks(entries []*entry, confirmed bool) (busy bool) {
	l.in.mu.Lock()
	defer l.in.unlock()
	l.in.unconfirmed -= len(entries)
	for _, e := range entries {
		e.sending = false
		if !confirmed && l.entries[e.id] == e {
			l.scheduleAck(e)
		}
		l.retire(e)
	}
	return l.in.config.Shared && l.in.delivered >= busyDeliveries
}
