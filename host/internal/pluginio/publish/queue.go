// SPDX-License-Identifier: Apache-2.0

package publish

// queue is an intrusive doubly linked list, so queueing does not allocate.
type queue struct{ first, last *Item }

func (q *queue) push(p *Item) {
	p.list, p.prev, p.next = q, q.last, nil
	if q.last == nil {
		q.first = p
	} else {
		q.last.next = p
	}
	q.last = p
}

func (q *queue) unshift(p *Item) {
	p.list, p.prev, p.next = q, nil, q.first
	if q.first == nil {
		q.last = p
	} else {
		q.first.prev = p
	}
	q.first = p
}

// insert adds p to a queue that is in the order of Send.
func (q *queue) insert(p *Item) {
	if q.first != nil && p.seq < q.first.seq {
		q.unshift(p)
		return
	}
	prev := q.last
	for prev != nil && p.seq < prev.seq {
		prev = prev.prev
	}
	if prev == q.last {
		q.push(p)
		return
	}
	p.list, p.prev, p.next = q, prev, prev.next
	p.prev.next, p.next.prev = p, p
}

// merge moves all of other into q. Both are in the order of Send.
func (q *queue) merge(other *queue) {
	for p := other.last; p != nil; p = other.last {
		other.remove(p)
		q.insert(p)
	}
}

func (q *queue) len() (n int) {
	for p := q.first; p != nil; p = p.next {
		n++
	}
	return n
}

func (q *queue) remove(p *Item) {
	if p.prev == nil {
		q.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		q.last = p.prev
	} else {
		p.next.prev = p.prev
	}
	p.list, p.prev, p.next = nil, nil, nil
}
