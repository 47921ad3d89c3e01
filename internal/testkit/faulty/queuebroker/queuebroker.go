// SPDX-License-Identifier: Apache-2.0

// Package queuebroker is a small broker with leases and batched sends, served with net/rpc. Unlike
// the faulty plugin's files, it can be unreachable, lack a queue or refuse part of a batch.
package queuebroker

import (
	"maps"
	"net/rpc"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
)

// ErrNoQueue is the error of every call for a queue that was not created.
const ErrNoQueue = rpc.ServerError("there is no such queue")

// Broker holds the queues. Its zero value is ready to register with an rpc.Server.
type Broker struct {
	mu     sync.Mutex
	queues map[string]*queue
}

type queue struct {
	maxSize  int // the payload size limit; 0 means no limit
	messages []Message
}

// Message is a stored message.
type Message struct {
	ID       int // its index in the queue
	Payload  []byte
	Headers  core.Headers
	Due      time.Time // when its delay ends
	Attempts uint32
	Consumer int      // the consumer that received it last; 0 after a release
	Leased   bool     // whether a consumer holds the message; set only in the reply to List
	Errors   []string // the error that was passed to each Release call

	leasedUntil time.Time
	deleted     bool
}

// Request is the argument of every call.
type Request struct {
	Queue    string
	Messages []Message     // the messages that Send stores
	Lease    time.Duration // the lease duration for Receive
	Consumer int           // the ID of the consumer that calls Receive
	Delay    time.Duration // the redelivery delay for Release
	Error    string        // the error text that Release records
	IDs      []int         // the messages to delete or release
}

// Reply is the result of every call.
type Reply struct {
	Queues   []string  // the result of the Queues call
	Failed   []int     // the indexes of the messages that Send refused as too large
	Messages []Message // the messages that Receive or List returns
}

// Create creates an empty queue. A maxSize of 0 allows any payload.
func (b *Broker) Create(name string, maxSize int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.queues == nil {
		b.queues = map[string]*queue{}
	}
	b.queues[name] = &queue{maxSize: maxSize}
}

// Find only checks that the queue exists.
func (b *Broker) Find(r Request, _ *Reply) error { return b.with(r.Queue, func(*queue) {}) }

// Send stores the messages that are within the queue's size limit.
func (b *Broker) Send(r Request, reply *Reply) error {
	return b.with(r.Queue, func(q *queue) {
		for i, m := range r.Messages {
			if q.maxSize > 0 && len(m.Payload) > q.maxSize {
				reply.Failed = append(reply.Failed, i)
				continue
			}
			m.ID = len(q.messages)
			q.messages = append(q.messages, m)
		}
	})
}

// Receive leases all available messages.
func (b *Broker) Receive(r Request, reply *Reply) error {
	return b.with(r.Queue, func(q *queue) {
		now := time.Now()
		for i, m := range q.messages {
			if !m.deleted && now.After(m.leasedUntil) && now.After(m.Due) {
				q.messages[i].Attempts++
				q.messages[i].Consumer = r.Consumer
				q.messages[i].leasedUntil = now.Add(r.Lease)
				reply.Messages = append(reply.Messages, m)
			}
		}
	})
}

// List returns the unacked messages, newest first.
func (b *Broker) List(r Request, reply *Reply) error {
	return b.with(r.Queue, func(q *queue) {
		for _, m := range slices.Backward(q.messages) {
			if !m.deleted {
				m.Leased = time.Now().Before(m.leasedUntil)
				reply.Messages = append(reply.Messages, m)
			}
		}
	})
}

// Queues returns the names of the queues.
func (b *Broker) Queues(_ Request, reply *Reply) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	reply.Queues = slices.Collect(maps.Keys(b.queues))
	return nil
}

// Delete acks messages.
func (b *Broker) Delete(r Request, _ *Reply) error {
	return b.with(r.Queue, func(q *queue) {
		for _, id := range r.IDs {
			q.messages[id].deleted = true
		}
	})
}

// Release ends the leases of messages, and replaces their delays.
func (b *Broker) Release(r Request, _ *Reply) error {
	return b.with(r.Queue, func(q *queue) {
		for _, id := range r.IDs {
			m := &q.messages[id]
			m.leasedUntil, m.Consumer, m.Due = time.Time{}, 0, time.Now().Add(r.Delay)
			m.Errors = append(m.Errors, r.Error)
		}
	})
}

func (b *Broker) with(name string, use func(*queue)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.queues[name] == nil {
		return ErrNoQueue
	}
	use(b.queues[name])
	return nil
}
