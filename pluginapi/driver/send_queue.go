// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"sync"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// SendQueue keeps a queue for each destination, for a client whose publishes block. [Session.Send]
// adds messages and returns at once, so a blocked destination does not delay the others. K
// identifies a destination, and T is a message with its receipt callback.
//
// The host's publish window limits the number of queued messages. An idle destination takes no
// memory and no goroutine. The methods may be called from any goroutine.
type SendQueue[K comparable, T any] struct {
	send    func(destination K, batch []T, more <-chan struct{})
	senders sync.WaitGroup

	mu     sync.Mutex
	lanes  map[K]*lane[T] // the destinations that have a goroutine
	closed bool
}

// lane is the queue of one destination.
type lane[T any] struct {
	queued []T
	more   chan struct{} // signaled when a message is added to the empty queue
}

// NewSendQueue returns a queue that passes messages to send, in order. A batch has all messages
// that were added for a destination since its previous call. Calls for one destination never
// overlap.
//
// more receives a value when the next batch is waiting. A send function that awaits confirmations
// can return then, and go on waiting in its next call.
func NewSendQueue[K comparable, T any](send func(destination K, batch []T, more <-chan struct{})) *SendQueue[K, T] {
	return &SendQueue[K, T]{send: send, lanes: make(map[K]*lane[T])}
}

// Add queues messages for a destination. They join the same batch. After Close it does nothing.
func (q *SendQueue[K, T]) Add(destination K, messages ...T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || len(messages) == 0 {
		return
	}
	l := q.lanes[destination]
	if l == nil {
		l = &lane[T]{more: make(chan struct{}, 1)}
		q.lanes[destination] = l
		q.senders.Go(func() { q.drain(destination, l) })
	}
	if len(l.queued) == 0 {
		monitor.Signal(l.more)
	}
	l.queued = append(l.queued, messages...)
}

// Busy reports whether a destination has messages that are queued or being sent. If it has none,
// Send can publish a message itself without overtaking another.
func (q *SendQueue[K, T]) Busy(destination K) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.lanes[destination] != nil
}

// Close drops the queued messages, and waits for the running calls of send. Call it from
// [Session.Close], after making those calls return. The dropped messages get unknown receipts.
func (q *SendQueue[K, T]) Close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.senders.Wait()
}

func (q *SendQueue[K, T]) drain(destination K, l *lane[T]) {
	for batch := q.take(destination, l); batch != nil; batch = q.take(destination, l) {
		q.send(destination, batch, l.more)
	}
}

// take returns a lane's next batch. If there is none, it removes the lane and returns nil.
func (q *SendQueue[K, T]) take(destination K, l *lane[T]) []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || len(l.queued) == 0 {
		delete(q.lanes, destination)
		return nil
	}
	select {
	case <-l.more:
	default:
	}
	batch := l.queued
	l.queued = nil
	return batch
}
