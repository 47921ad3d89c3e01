// SPDX-License-Identifier: Apache-2.0

package outbox

// queue is an intrusive doubly linked list, so queueing does not allocate.
type queue struct{ first, last *Publish }

func (q *queue) push(p *Publish) {
	p.list, p.prev, p.next = q, q.last, nil
	if q.last == nil {
		q.first = p
	} else {
		q.last.next = p
	}
	q.last = p
}

func (q *queue) unshift(p *Publish) {
	p.list, p.prev, p.next = q, nil, q.first
	if q.first == nil {
		q.last = p
	} else {
		q.first.prev = p
	}
	q.first = p
}

func (q *queue) remove(p *Publish) {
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
