// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"cmp"
	"container/heap"
	"slices"
)

// minShrink is the capacity below which a queue keeps its memory.
const minShrink = 4096

// queue holds the records that wait in memory, earliest first. It implements
// heap.Interface.
type queue []*Record

func (q queue) Len() int      { return len(q) }
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)   { *q = append(*q, x.(*Record)) }

func (q queue) Less(i, j int) bool {
	return cmp.Or(q[i].Due.Compare(q[j].Due), cmp.Compare(q[i].seq, q[j].seq)) < 0
}

func (q *queue) Pop() any {
	n := len(*q) - 1
	r := (*q)[n]
	(*q)[n] = nil
	*q = (*q)[:n]
	if cap(*q) > minShrink && n < cap(*q)/4 {
		*q = slices.Clone(*q)
	}
	return r
}

// extract removes and returns the matching records.
func (q *queue) extract(match func(*Record) bool) (taken []*Record) {
	*q = slices.DeleteFunc(*q, func(r *Record) bool {
		if !match(r) {
			return false
		}
		taken = append(taken, r)
		return true
	})
	heap.Init(q)
	return taken
}
