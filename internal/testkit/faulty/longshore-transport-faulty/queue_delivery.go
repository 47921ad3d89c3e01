// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"container/heap"
	"time"
)

// peek returns the size of the next ready message. Like all queue methods in this file,
// it must be called with q.mu held.
func (q *queue) peek() (size uint64, ok bool) {
	if len(q.ready.entries) == 0 || q.journal == nil {
		return 0, false
	}
	return q.ready.entries[0].size, true
}

// pop removes the next ready message. The caller must pass it to recordDeliveries.
func (q *queue) pop(reorder bool) *entry {
	e := heap.Pop(&q.ready).(*entry)
	q.popCount++
	if reorder && q.popCount%4 == 1 && len(q.ready.entries) > 0 {
		other := heap.Pop(&q.ready).(*entry)
		heap.Push(&q.ready, e)
		e = other
	}
	return e
}

// recordDeliveries counts deliveries and writes them to the journal, before they are sent. On error it
// returns the messages to the queue.
func (q *queue) recordDeliveries(es []*entry) error {
	var records []byte
	for _, e := range es {
		records = appendRecord(records, opDeliver, []uint64{e.seq}, nil)
	}
	if err := q.journal.write(records); err != nil {
		for _, e := range es {
			q.enqueue(e)
		}
		return err
	}
	for _, e := range es {
		e.deliveryCount++
		e.due = 0
	}
	return nil
}

func (q *queue) remove(e *entry) error {
	if q.journal == nil {
		return errClosed
	}
	return q.journal.write(appendRecord(nil, opRemove, []uint64{e.seq}, nil))
}

func (q *queue) requeue(e *entry, delay time.Duration) error {
	if q.journal == nil {
		return errClosed
	}
	due := int64(0)
	if delay > 0 {
		due = time.Now().Add(delay).UnixNano()
		if err := q.journal.write(appendRecord(nil, opRequeue, []uint64{e.seq, uint64(due)}, nil)); err != nil {
			return err
		}
	}
	e.due = due
	q.enqueue(e)
	return nil
}

type entryHeap struct {
	entries []*entry
	less    func(a, b *entry) bool
}

func bySeq(a, b *entry) bool { return a.seq < b.seq }
func byDue(a, b *entry) bool { return a.due < b.due }

func (h *entryHeap) Len() int           { return len(h.entries) }
func (h *entryHeap) Less(i, j int) bool { return h.less(h.entries[i], h.entries[j]) }
func (h *entryHeap) Swap(i, j int)      { h.entries[i], h.entries[j] = h.entries[j], h.entries[i] }
func (h *entryHeap) Push(x any)         { h.entries = append(h.entries, x.(*entry)) }

func (h *entryHeap) Pop() any {
	last := len(h.entries) - 1
	e := h.entries[last]
	h.entries[last] = nil
	h.entries = h.entries[:last]
	return e
}
