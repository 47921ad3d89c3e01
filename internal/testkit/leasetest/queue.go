// SPDX-License-Identifier: Apache-2.0

// Package leasetest is a source that leases its messages, for tests that run package driver under
// simulated time. With Refunds it models the PostgreSQL queue, and that plugin's contract test runs
// on both. Without Refunds it is like SQS.
package leasetest

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
)

// Lease is the default lease of both brokers.
const Lease = 30 * time.Second

// maxRun is how many messages of one key are leased together.
const maxRun = 64

var errRestarted = &core.Fault{Code: core.FaultConflict, Message: "the broker has restarted since the message was fetched"}

// Refunding returns the capabilities of the PostgreSQL queue under KeepOrder. Without that rule, it
// lacks OrdersKeys.
func Refunding() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops, Counts: core.CountNative, Overcounts: true,
		Unsettled: core.UnsettledOnTimeout, MaxHold: Lease, Extend: true, Durable: true, FansOut: true, OrdersKeys: true, Refunds: true,
	}
}

// Limited returns the capabilities of a FIFO queue that gives a message up after some deliveries.
// It accepts an ack from any earlier delivery.
func Limited(deliveries uint32) core.Capabilities {
	c := Refunding()
	c.Refunds, c.MaxDeliveries = false, deliveries
	return c
}

// Message is the state of one message in a Queue.
type Message struct {
	Key        string // empty unless the queue orders keys
	Payload    []byte
	Deliveries uint32 // without the refunded ones
	Acked      bool
	GivenUp    bool // at the delivery limit

	item     wire.Item
	admitted bool      // a claim has reached it
	due      time.Time // the end of its lease or delay, or else its place among the ready messages
	token    int       // of the claim that holds it, or 0
}

// Leased reports whether a lease or a retry delay keeps the message from being claimed.
func (m *Message) Leased() bool { return m.due.After(time.Now()) }

// handle identifies one delivery.
type handle struct {
	message  *Message
	token    int
	restarts int
}

// Queue leases the messages that are published to one queue of a memory broker, and acks them there.
type Queue struct {
	caps   core.Capabilities
	broker *memory.Broker
	name   string

	mu       sync.Mutex
	all      []*Message // oldest first
	unacked  []*Message // likewise
	claims   int
	restarts int
}

// NewQueue returns a Queue for the broker's queue with that name, which nobody else may read.
func NewQueue(broker *memory.Broker, name string, caps core.Capabilities) *Queue {
	return &Queue{caps: caps, broker: broker, name: name}
}

// Each calls visit for every message, oldest first. The queue is locked meanwhile.
func (q *Queue) Each(visit func(*Message)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.readPublished()
	for _, m := range q.all {
		visit(m)
	}
}

// Restart keeps the leases. A refunding queue then refuses their acks, and refunds them instead.
func (q *Queue) Restart() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.restarts++
}

// untimed is how the Queue reads the broker, which thus never takes a message back.
var untimed = core.Capabilities{Ack: core.AckSingle}

func (q *Queue) readPublished() {
	for _, item := range q.broker.Pull(q.name, untimed, math.MaxInt) {
		m := &Message{Payload: item.Payload, item: item}
		if q.caps.OrdersKeys {
			m.Key = item.Headers.Value("partition-key")
		}
		q.all = append(q.all, m)
		q.unacked = append(q.unacked, m)
	}
}

// available returns the messages that are neither leased, delayed nor behind a locked key, oldest first.
func (q *Queue) available() (messages []*Message) {
	q.readPublished()
	locked := make(map[string]bool)
	for _, m := range q.unacked {
		if m.Key != "" && m.Leased() {
			locked[m.Key] = true
		}
	}
	for _, m := range q.unacked {
		if !m.Leased() && !locked[m.Key] {
			messages = append(messages, m)
		}
	}
	return messages
}

func (q *Queue) canClaim() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.available()) > 0
}

// choose returns up to n messages, oldest first. Those that have been due the longest are chosen.
// A new message is due from when a claim first reaches it, and each claim reaches at least one.
func (q *Queue) choose(n int) []*Message {
	var due, fresh []*Message
	runs := make(map[string][]*Message)
	for _, m := range q.available() {
		if m.Key != "" {
			runs[m.Key] = append(runs[m.Key], m)
		}
		switch {
		case len(runs[m.Key]) > maxRun:
		case m.admitted:
			due = append(due, m)
		default:
			fresh = append(fresh, m)
		}
	}
	fresh = fresh[:min(max(n-len(due), 1), len(fresh))]
	for _, m := range fresh {
		m.admitted, m.due = true, time.Now()
	}
	dueAt := func(m *Message) time.Time {
		if m.Key != "" {
			return runs[m.Key][0].due
		}
		return m.due
	}
	slices.SortStableFunc(due, func(a, b *Message) int { return dueAt(a).Compare(dueAt(b)) })
	chosen := slices.Concat(due, fresh)
	chosen = chosen[:min(n, len(chosen))]
	slices.SortFunc(chosen, func(a, b *Message) int { return cmp.Compare(a.item.ID, b.item.ID) })
	for _, m := range chosen {
		for _, sibling := range runs[m.Key] { // the key's last holder loses all of its messages
			sibling.token = 0
		}
	}
	return chosen
}

// claim leases messages. A refunding queue at once returns those beyond the room's bytes.
func (q *Queue) claim(room pluginapi.Room) (deliveries []pluginapi.Delivery) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.claims++
	for _, m := range q.choose(room.Messages) {
		if q.caps.MaxDeliveries > 0 && m.Deliveries >= q.caps.MaxDeliveries {
			m.GivenUp = true
			q.remove(m)
			continue
		}
		m.Deliveries++
		m.due, m.token = time.Now().Add(q.caps.MaxHold), q.claims
		if q.caps.Refunds && room.Bytes <= 0 {
			m.refund(0)
			continue
		}
		d := pluginapi.Delivery{
			Handle: handle{m, m.token, q.restarts}, Identity: m.item.Identity, Attempt: m.Deliveries, Undecodable: m.item.Fault,
			Message: core.Message{Name: q.name, Headers: m.item.Headers, Payload: m.Payload},
		}
		room.Bytes -= int64(d.Message.Size())
		deliveries = append(deliveries, d)
	}
	return deliveries
}

func (q *Queue) settle(v pluginapi.Verdict) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	h := v.Handle.(handle)
	m, removes := h.message, isFinal(v)
	switch {
	case m.Acked, m.GivenUp, h.token != m.token && (q.caps.Refunds || !removes):
		return driver.ErrStale
	case removes && q.caps.Refunds && h.restarts != q.restarts:
		m.refund(0)
		return errRestarted
	case removes:
		m.Acked = true
		q.remove(m)
	case v.Kind == core.VerdictExtend:
		m.due = time.Now().Add(v.Hold)
	case v.Refund:
		m.refund(v.Delay)
	default:
		m.due, m.token = time.Now().Add(v.Delay), 0
	}
	return nil
}

// refund returns the message and its attempt. Without a delay, it comes before all other due messages.
func (m *Message) refund(delay time.Duration) {
	m.Deliveries--
	m.due, m.token = time.Time{}, 0
	if delay > 0 {
		m.due = time.Now().Add(delay)
	}
}

func (q *Queue) remove(m *Message) {
	q.unacked = slices.DeleteFunc(q.unacked, func(other *Message) bool { return other == m })
	q.broker.SettlePulled(q.name, untimed, wire.Item{Identity: m.item.Identity, Kind: uint8(core.VerdictAck)})
}
