// SPDX-License-Identifier: Apache-2.0

package dispatch

import "slices"

// fifo is a queue that reuses its memory.
type fifo[T any] struct {
	items []T
	head  int
}

func (q *fifo[T]) len() int { return len(q.items) - q.head }

func (q *fifo[T]) push(v T) {
	if len(q.items) == cap(q.items) && q.head > len(q.items)/2 {
		q.compact()
	}
	q.items = append(q.items, v)
}

func (q *fifo[T]) first() *T { return &q.items[q.head] }

func (q *fifo[T]) pop() T {
	var zero T
	v := q.items[q.head]
	q.items[q.head] = zero
	q.head++
	if q.head == len(q.items) {
		q.items, q.head = q.items[:0], 0
	}
	return v
}

// removeFunc calls match once for each item, in order, and removes the matches.
func (q *fifo[T]) removeFunc(match func(T) bool) {
	q.compact()
	q.items = slices.DeleteFunc(q.items, match)
}

func (q *fifo[T]) compact() { q.items, q.head = slices.Delete(q.items, 0, q.head), 0 }
