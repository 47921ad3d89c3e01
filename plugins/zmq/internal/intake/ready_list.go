// SPDX-License-Identifier: Apache-2.0

package intake

// readyList is a FIFO of feeds that have buffered input. The zero value is empty.
type readyList struct{ head, tail *feed }

func (r *readyList) empty() bool { return r.head == nil }

func (r *readyList) push(f *feed) {
	f.next = nil
	if r.tail == nil {
		r.head = f
	} else {
		r.tail.next = f
	}
	r.tail = f
}

func (r *readyList) pop() *feed {
	f := r.head
	if f == nil {
		return nil
	}
	r.head = f.next
	if r.head == nil {
		r.tail = nil
	}
	f.next = nil
	return f
}
