// SPDX-License-Identifier: Apache-2.0

package pluginapi

import "time"

// heldEntry is a delayed requeue that is waiting for its due time.
type heldEntry struct {
	verdict  Verdict
	scope    string
	due      time.Time
	seq      uint64
	index    int // position in the heap; -1 after removal
	accepted bool
}

// dueHeap orders entries by due time, then by insertion order.
type dueHeap []*heldEntry

func (q dueHeap) Len() int { return len(q) }

func (q dueHeap) Less(i, k int) bool {
	if !q[i].due.Equal(q[k].due) {
		return q[i].due.Before(q[k].due)
	}
	return q[i].seq < q[k].seq
}

func (q dueHeap) Swap(i, k int) {
	q[i], q[k] = q[k], q[i]
	q[i].index, q[k].index = i, k
}

func (q *dueHeap) Push(x any) {
	h, _ := x.(*heldEntry)
	h.index = len(*q)
	*q = append(*q, h)
}

func (q *dueHeap) Pop() any {
	old := *q
	entry := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	entry.index = -1
	return entry
}
