// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/testkit/localnet"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// DeadSuffix is appended to a queue's name to form the name of its dead-letter queue.
const DeadSuffix = ".dead"

var errClosed = errors.New("memory broker is closed")

// Broker holds queues in the test process. Its methods may be called from any
// goroutine.
type Broker struct {
	wg sync.WaitGroup

	mu         sync.Mutex
	closed     bool
	down       bool
	queues     map[string]*queue
	queueNames []string // the queue names, in order of creation
	peers      []*peer
	consumers  []*consumer
	groups     map[string]*group // by subscription name
	pauses     []*Pause
	denials    []*denial
	subscribed map[string]bool // names of all subscriptions ever opened
	responders map[string]func(Message) Message
	inboxes    map[string]inbox
	listeners  []net.Listener
	changed    chan struct{} // closed at the next change
	watchers   []chan<- struct{}

	// Options that the test has set.
	syncWithHost    bool                                  // hold back receipts and end-of-queue reports; see SyncWithHost
	catchUpAll      bool                                  // report CaughtUp on every queue; see CatchUpAll
	keepVerdicts    bool                                  // record all verdicts; see KeepVerdicts
	match           func(subscription, queue string) bool // matches subscriptions to queues; nil means the function Matches
	groupWatcher    func(GroupChange)                     // called when a partition changes owner; see WatchGroups
	totalLimit      uint64                                // the most deliveries, and the most publishes, allowed; 0 means unlimited
	redeliveryLimit uint64                                // the most deliveries allowed per message; 0 means unlimited
	limitReached    bool                                  // totalLimit or redeliveryLimit has been reached
	loopingRecord   *record                               // the message that reached redeliveryLimit
	reorderPending  bool                                  // some queue is waiting to reorder messages

	messageCount       uint64
	lastSortKey        int64
	deliveryCount      uint64
	sessionCount       uint64
	lastRequestID      uint64
	inboxesCreated     uint64 // used to number the reply inboxes
	activeResponders   int    // number of running Respond callbacks
	verdictCount       uint64
	duplicatesInjected uint64

	alarms        alarmHeap
	alarmsCreated uint64
	timer         *time.Timer // fires when the earliest alarm is due
}

// New returns a broker without connections.
func New() *Broker {
	return &Broker{
		queues:     map[string]*queue{},
		groups:     map[string]*group{},
		subscribed: map[string]bool{},
		responders: map[string]func(Message) Message{},
		inboxes:    map[string]inbox{},
		changed:    make(chan struct{}),
	}
}

// Matches reports whether a subscription reads a queue. A subscription name that ends
// in * matches every queue with that prefix.
func Matches(subscription, queue string) bool {
	if prefix, ok := strings.CutSuffix(subscription, "*"); ok {
		return strings.HasPrefix(queue, prefix)
	}
	return subscription == queue
}

// Match makes the broker use f instead of [Matches]. Give the same function to its
// transports. Call Match before a plugin connects.
func (b *Broker) Match(f func(subscription, queue string) bool) { b.match = f }

// Halt stops all deliveries, as if the broker had reached its Limit.
func (b *Broker) Halt() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limitReached = true
}

// Limit stops a test whose messages loop forever. The broker stops delivering after n
// deliveries, and refuses publishes after n messages. See [View.LimitReached]. Call
// Limit before a plugin connects.
func (b *Broker) Limit(n int) { b.totalLimit = uint64(n) }

// LimitRedeliveries is like Limit, but counts per message. The broker stops delivering
// once a message has been delivered n times, or its retry count header reaches n. Call
// it before a plugin connects.
func (b *Broker) LimitRedeliveries(n int) { b.redeliveryLimit = uint64(n) }

// Listen serves plugins on a Unix socket at path, or on a loopback port on Windows. It returns the address to dial.
func (b *Broker) Listen(path string) (address string, err error) {
	l, err := localnet.Listen(path)
	if err != nil {
		return "", fmt.Errorf("listen for plugins: %w", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return "", errors.Join(errClosed, l.Close())
	}
	b.listeners = append(b.listeners, l)
	b.wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return // the listener was closed
			}
			b.serve(conn)
		}
	})
	return l.Addr().String(), nil
}

// Dial connects an in-process transport. It ignores the address.
func (b *Broker) Dial(ctx context.Context, _ string) (net.Conn, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b.mu.Lock()
	refused := b.closed || b.down
	b.mu.Unlock()
	if refused {
		return nil, errClosed
	}
	client, server := net.Pipe()
	b.serve(server)
	return client, nil
}

// Close disconnects all plugins and waits for the broker's goroutines to exit.
func (b *Broker) Close() error {
	b.mu.Lock()
	b.closed = true
	var err error
	for _, l := range b.listeners {
		err = errors.Join(err, l.Close())
	}
	for _, p := range b.peers {
		p.close()
	}
	for _, pause := range b.pauses {
		pause.release()
	}
	if b.timer != nil {
		b.timer.Stop()
	}
	b.notify()
	b.mu.Unlock()
	b.wg.Wait()
	return err
}

// Down closes all connections and refuses new ones until Up is called.
func (b *Broker) Down() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.down = true
	for _, p := range slices.Clone(b.peers) {
		b.disconnect(p)
	}
}

// Up accepts connections again after Down.
func (b *Broker) Up() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.down = false
}

// Restart simulates a broker restart. It closes all connections, and loses the queued
// and unsettled messages of non-durable subscriptions.
func (b *Broker) Restart() {
	b.mu.Lock()
	defer b.mu.Unlock()
	volatile := map[*queue]bool{}
	for _, c := range b.consumers {
		for _, q := range b.queuesOf(c) {
			if !c.profiles[0].Durable {
				volatile[q] = true
			}
		}
	}
	for _, p := range slices.Clone(b.peers) {
		b.disconnect(p)
	}
	for q := range volatile {
		for _, r := range q.records {
			if r.state == Queued || r.state == Outstanding {
				b.lose(r, "the broker restarted")
			}
		}
	}
	b.notify()
}

// Publish puts messages into a queue and returns their ids.
func (b *Broker) Publish(queue string, ms ...Message) []uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	ids := make([]uint64, len(ms))
	for i, m := range ms {
		ids[i] = b.appendMessage(b.queue(queue), m).msg.ID
	}
	b.dispatch()
	return ids
}

func (b *Broker) queue(name string) *queue {
	q := b.queues[name]
	if q == nil {
		q = newQueue(name)
		b.queues[name] = q
		b.queueNames = append(b.queueNames, name)
	}
	return q
}

// appendMessage appends a message to a queue's log and schedules it for delivery.
func (b *Broker) appendMessage(q *queue, m Message) *record {
	b.messageCount++
	b.lastSortKey++
	m.ID, m.Queue, m.PublishedAt = b.messageCount, q.name, time.Now()
	if m.Scope == "" {
		m.Scope, _ = m.Header("partition-key")
		if !utf8.ValidString(m.Scope) { // a key can be binary, but the protocol's scopes are text
			m.Scope = hex.EncodeToString([]byte(m.Scope))
		}
	}
	r := &record{msg: m, queue: q, sortKey: b.lastSortKey, heapIndex: -1}
	q.add(r)
	count, _ := m.Header(countHeader)
	fingerprint := string(m.Payload) + "\x00" + count
	q.fingerprintCounts[fingerprint]++
	if q.fingerprintCounts[fingerprint] > 1 {
		q.totals.Duplicates++
	}
	if m.DeliverAfter > 0 {
		b.enqueueAfter(r, m.DeliverAfter)
	} else {
		q.pushReady(r)
	}
	b.notify()
	return r
}

// countHeader holds the retry count of a republished copy.
const countHeader = "x-ruststream-retry-count"

func (b *Broker) enqueueAfter(r *record, d time.Duration) {
	r.setState(Queued)
	r.delayAlarm = b.after(d, func() {
		r.delayAlarm = nil
		r.queue.pushReady(r)
		b.notify()
	})
}

func (b *Broker) lose(r *record, reason string) {
	b.finish(r, Lost, reason)
}

// finish moves a record to state s and detaches it from its alarms, the ready heap and
// its consumer.
func (b *Broker) finish(r *record, s State, reason string) {
	r.stopAlarms()
	r.queue.removeReady(r)
	if r.consumer != nil {
		delete(r.consumer.unsettled, r.deliveryID)
	}
	r.setState(s)
	r.consumer, r.session, r.reason = nil, "", reason
	b.notify()
}

// requeue makes a record ready again after d. An unordered source moves it to the end
// of the queue. Other sources keep its position.
func (b *Broker) requeue(r *record, order core.OrderMode, d time.Duration) {
	b.finish(r, Queued, "")
	if order == core.OrderNone && r.lockedKey == "" {
		b.lastSortKey++
		r.sortKey = b.lastSortKey
	}
	if d > 0 {
		b.enqueueAfter(r, d)
		return
	}
	r.queue.pushReady(r)
}

// notify wakes Wait calls and signals the watchers.
func (b *Broker) notify() {
	close(b.changed)
	b.changed = make(chan struct{})
	for _, c := range b.watchers {
		monitor.Signal(c)
	}
}

// NotifyOnChange makes the broker send to c after every change. The send is skipped if
// it would block.
func (b *Broker) NotifyOnChange(c chan<- struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.watchers = append(b.watchers, c)
}

func (b *Broker) nextRequestID() uint64 {
	b.lastRequestID++
	return b.lastRequestID
}

func newFault(code core.FaultCode, transient bool, format string, args ...any) *core.Fault {
	return &core.Fault{Code: code, Message: fmt.Sprintf(format, args...), Transient: transient}
}

func reply(req uint64, f *core.Fault) *wire.Frame {
	return &wire.Frame{Kind: wire.Reply, Req: req, Fault: f}
}
