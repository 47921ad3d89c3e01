// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"fmt"
	"sync"

	lib "github.com/apache/pulsar-client-go/pulsar"
)

// Resizing the library's queue requires a new consumer, which causes redeliveries. These
// margins make resizing rare.
const (
	shrinkFactor = 4      // shrink when the queue holds this many times its byte budget
	growFactor   = 8      // grow when this many times more messages would fit
	growSample   = 10_000 // messages between checks for growth
)

// resizeError requests a new consumer whose queue has this size.
type resizeError int

func (e resizeError) Error() string {
	return fmt.Sprintf("changing the receiver queue to %d messages to match receiver_bytes", int(e))
}

// prefetch mirrors the library's receiver queue. It applies receiver_bytes, since the
// library counts only messages. It also records which messages arrived as one batch, and which are
// stale because the broker has rewound since.
type prefetch struct {
	size, maxSize int // the queue's capacity, and its limit

	mu                    sync.Mutex
	messages, bytes       int64 // the number and total size of the messages in the queue
	sampled, sampledBytes int64
	last                  lib.MessageID
	next                  map[lib.MessageID]lib.MessageID // for each queued message that is not stale, the next ID in its batch or nil
}

// add records a received message. It returns a resizeError if the queue size does not suit the byte budget.
func (p *prefetch) add(m lib.Message, budget int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	id, size := m.ID(), sizeOf(m)
	if p.next == nil {
		p.next = map[lib.MessageID]lib.MessageID{}
	}
	if continuesBatch(id, p.last) {
		p.next[p.last] = id
	}
	p.last, p.next[id] = id, nil
	p.messages++
	p.bytes += size
	if p.bytes > shrinkFactor*budget {
		if fit := max(int(budget*p.messages/p.bytes), 1); fit < p.size {
			return resizeError(fit)
		}
	}
	p.sampledBytes += size
	p.sampled++
	if p.sampled == growSample {
		fit := budget * p.sampled / max(p.sampledBytes, 1)
		p.sampled, p.sampledBytes = 0, 0
		if p.size < p.maxSize && fit >= growFactor*int64(p.size) {
			return resizeError(min(fit, int64(p.maxSize)))
		}
	}
	return nil
}

// take records that m left the queue. It returns the next message of m's batch, or nil. The result current
// is false if m was never added, or arrived before the last call of the method clear.
func (p *prefetch) take(m lib.Message) (next lib.MessageID, current bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next, current = p.next[m.ID()]
	if current {
		p.messages, p.bytes = p.messages-1, p.bytes-sizeOf(m)
		delete(p.next, m.ID())
	}
	return next, current
}

func (p *prefetch) len() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int(p.messages)
}

// clear forgets the queued messages, because the broker will send them again.
func (p *prefetch) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.messages, p.bytes, p.last, p.next = 0, 0, nil, nil
}

// continuesBatch reports whether id follows the other ID within one entry. The other ID may be nil.
func continuesBatch(id, earlier lib.MessageID) bool {
	return sameEntry(id, earlier) && id.BatchIdx() > earlier.BatchIdx()
}

func sizeOf(m lib.Message) int64 {
	n := len(m.Payload()) + len(m.Key()) + len(m.OrderingKey())
	for name, value := range m.Properties() {
		n += len(name) + len(value)
	}
	return int64(n)
}
