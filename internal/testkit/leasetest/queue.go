// SPDX-License-Identifier: Apache-2.0

// Package leasetest simulates a broker that leases its messages, for tests of package driver under fake time.
// With the Refunds capability it models the PostgreSQL queue, and that plugin's contract test checks
// both. Without Refunds it behaves like SQS.
package leasetest

import (
	"context"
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

// Lease is the default lease of both simulated brokers.
const Lease = 30 * time.Second

var errRestarted = &core.Fault{Code: core.FaultConflict, Message: "the broker has restarted since the message was fetched"}

// Refunding returns the capabilities of the PostgreSQL queue under KeepOrder. Without that rule, it
// lacks OrdersKeys.
func Refunding() core.Capabilities {
	return core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueDelayed, Reject: core.RejectDrops, Counts: core.CountNative, Overcounts: true,
		Unsettled: core.UnsettledOnTimeout, MaxHold: Lease, Extend: true, Durable: true, FansOut: true, OrdersKeys: true, Refunds: true,
	}
}

// Limited returns the capabilities of a FIFO queue that drops a message after the given number of
// deliveries. It accepts an ack from any earlier delivery.
func Limited(deliveries uint32) core.Capabilities {
	c := Refunding()
	c.Refunds, c.FansOut, c.MaxDeliveries = false, false, deliveries
	return c
}

// Message is the state of one message in a Queue.
type Message struct {
	Key        string // the message key; empty unless the queue orders by key
	Payload    []byte
	Deliveries uint32 // the delivery count, excluding deliveries that were undone (refunded)
	Acked      bool
	GivenUp    bool // the queue dropped the message at its delivery limit

	item      wire.Item
	index     int       // index in Queue.all
	place     int       // the sequence number from the first fetch that saw the message, or 0 before that
	behindKey bool      // the message is not due until its key is released
	due       time.Time // when the lease or delay ends, or else when the message became ready
	token     int       // identifies the fetch that holds the lease; 0 if none does
}

// Leased reports whether a lease or a retry delay keeps the message from being claimed.
func (m *Message) Leased() bool { return m.due.After(time.Now()) }

func (m *Message) admitted() bool { return m.place > 0 }

// handle identifies one delivery.
type handle struct {
	message *Message
	token   int
	server  *server
}

// server is the broker from one start to the next restart.
type server struct {
	running context.Context //nolint:containedctx // ends at the restart
	stop    context.CancelFunc
}

func startServer() *server {
	running, stop := context.WithCancel(context.Background())
	return &server{running, stop}
}

// Queue leases the messages that are published to one queue of a memory broker, and acks them there.
type Queue struct {
	caps   core.Capabilities
	broker *memory.Broker
	name   string

	mu          sync.Mutex
	all         []*Message // oldest first
	unacked     []*Message // oldest first
	claims      int
	cursor      int // the index of the first message that the next claim reads
	lastPlace   int
	averageSize int64 // average message size in the last claim; the real plugin tracks it per subscription

	server   *server
	readFrom map[<-chan struct{}]*server // the server of each subscription's deliveries, by its Stopping channel
}

// NewQueue returns a Queue for the broker's queue with that name, which nobody else may read.
func NewQueue(broker *memory.Broker, name string, caps core.Capabilities) *Queue {
	return &Queue{caps: caps, broker: broker, name: name, server: startServer(), readFrom: make(map[<-chan struct{}]*server)}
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

// Restart simulates a server restart. Leases survive it. With the Refunds capability, acks for those leases
// are refused, so each subscription reconnects and refunds its deliveries.
func (q *Queue) Restart() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.server.stop()
	q.server = startServer()
}

// untimed is the profile that the Queue uses to read the memory broker. It has no ack timeout, so the
// memory broker never redelivers.
var untimed = core.Capabilities{Ack: core.AckSingle}

func (q *Queue) readPublished() {
	for _, item := range q.broker.Pull(q.name, untimed, math.MaxInt) {
		m := &Message{Payload: item.Payload, item: item, index: len(q.all)}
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

// claim leases messages. With the Refunds capability, it immediately requeues those that exceed room.Bytes.
func (q *Queue) claim(room pluginapi.Room) (deliveries []pluginapi.Delivery) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.claims++
	limit := min(int64(room.Messages), maxClaim)
	if q.caps.Refunds {
		limit = min(limit, room.Bytes/max(q.averageSize, 1)+1)
	}
	var chosen []*Message
	for limit > 0 && len(chosen) == 0 && len(q.available()) > 0 { // repeat, because the keys of the longest-due messages may all be locked
		chosen = q.choose(int(limit))
	}
	var bytes int64
	for _, m := range chosen {
		if q.caps.MaxDeliveries > 0 && m.Deliveries >= q.caps.MaxDeliveries {
			m.GivenUp = true
			q.remove(m)
			continue
		}
		m.Deliveries++
		m.behindKey = false
		m.due, m.token = time.Now().Add(q.caps.MaxHold), q.claims
		if q.caps.Refunds && bytes >= room.Bytes {
			m.refund(0)
			continue
		}
		d := pluginapi.Delivery{
			Handle: handle{m, m.token, q.server}, Identity: m.item.Identity, Undecodable: m.item.Fault,
			Message: core.Message{Name: q.name, Headers: m.item.Headers, Payload: m.Payload},
		}
		if q.caps.Counts == core.CountNative {
			d.Attempt = m.Deliveries
		}
		bytes += int64(d.Message.Size())
		deliveries = append(deliveries, d)
		q.averageSize = bytes / int64(len(deliveries))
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
	case removes && q.caps.Refunds && h.server != q.server:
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

// refund requeues the message without counting the attempt. If there is no delay, the message goes to the front.
func (m *Message) refund(delay time.Duration) {
	m.Deliveries--
	m.due, m.token = time.Time{}, 0
	if delay > 0 {
		m.due = time.Now().Add(delay)
	}
}

func (q *Queue) remove(m *Message) {
	q.unacked = slices.DeleteFunc(q.unacked, func(other *Message) bool { return other == m })
	q.releaseKey(m.Key)
	q.broker.SettlePulled(q.name, untimed, wire.Item{Identity: m.item.Identity, Kind: uint8(core.VerdictAck)})
}
