// SPDX-License-Identifier: Apache-2.0

package sendqueue

import "unsafe"

// entry is one queued message. Its bytes on the wire are the head field followed by the tail field.
type entry struct {
	head       []byte  // the first part of the message, stored in a chunk
	chunk      *chunk  // the chunk that holds head; nil if head is empty
	offset     int     // the offset of e.head in its chunk
	tail       []byte  // the rest of the message, which is written without being copied
	shared     *Shared // the shared buffer that e.tail points into, or nil
	fromShared bool    // PushShared added the message, so it is dropped, not rerouted, if the peer is lost
	size       int     // bytes on the wire
	name       string
	ticket     Ticket
}

// entryOverhead estimates the memory that one entry uses in a ring. It is twice the
// entry's size, because the ring may be half empty.
const entryOverhead = 2 * int64(unsafe.Sizeof(entry{}))

// memoryCost returns the memory that a shared message uses in this queue, excluding the
// shared buffer.
func (e *entry) memoryCost() int64 {
	if e.shared != nil {
		return entryOverhead
	}
	return entryOverhead + int64(len(e.head))
}

// Unsent is a message that was not fully written. Pass it to PushUnsent of another
// queue.
type Unsent struct {
	head    []byte
	payload []byte // the publisher's slice, not a copy
	name    string
	ticket  Ticket
}

// Name returns the name that the message was published under.
func (u *Unsent) Name() string { return u.name }

// Ticket returns the message's ticket.
func (u *Unsent) Ticket() Ticket { return u.ticket }

// Size returns the size of the message on the wire.
func (u *Unsent) Size() int { return len(u.head) + len(u.payload) }

// toUnsent converts e to an Unsent, copying e.head out of its chunk.
func (e *entry) toUnsent() Unsent {
	return Unsent{head: append([]byte(nil), e.head...), payload: e.tail, name: e.name, ticket: e.ticket}
}

// minRingSize is a ring's initial capacity, and the most that it keeps when idle.
const minRingSize = 64

// ring is a growable ring buffer of entries.
type ring struct {
	slots []entry // its length is a power of two
	first int
	n     int
}

func (r *ring) len() int { return r.n }

// at returns the i-th entry.
func (r *ring) at(i int) *entry { return &r.slots[(r.first+i)&(len(r.slots)-1)] }

func (r *ring) push(e entry) {
	if r.n == len(r.slots) {
		slots := make([]entry, max(minRingSize, 2*r.n))
		for i := range r.n {
			slots[i] = *r.at(i)
		}
		r.slots, r.first = slots, 0
	}
	r.n++
	*r.at(r.n - 1) = e
}

func (r *ring) pop() {
	*r.at(0) = entry{}
	r.first = (r.first + 1) & (len(r.slots) - 1)
	r.n--
}

// truncate keeps only the first n entries.
func (r *ring) truncate(n int) {
	for i := n; i < r.n; i++ {
		*r.at(i) = entry{}
	}
	r.n = n
}

// shrink frees the slots of an empty ring that has grown.
func (r *ring) shrink() {
	if r.n == 0 && len(r.slots) > minRingSize {
		*r = ring{}
	}
}
