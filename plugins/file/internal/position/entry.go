// SPDX-License-Identifier: Apache-2.0

package position

// Entry is one delivery of a record. Its exported fields do not change until
// RefundAttempts is called.
type Entry struct {
	Place   Place
	Attempt uint32 // number of deliveries of the record, including this one

	stage stage
	// unsaved is true if the record is left out of the position file, because it was
	// delivered after the MaxUnsettled limit was exceeded.
	unsaved bool
	// id is the number by which the position file refers to this record. Each new
	// snapshot of the position renumbers the records from 0.
	id         uint32
	prev, next *Entry // neighbors in the entryList, which is in stream order
}

// stage is the lifecycle state of a delivery.
type stage uint8

const (
	inFlight stage = iota // delivered to the host
	released              // released by the host; redelivered when the group is reopened
	queued                // waiting for redelivery
	finished              // settled, replaced by a redelivery's entry, or forgotten by Tracker.Reset
)

// entryList is a doubly linked list of entries.
type entryList struct {
	first, last       *Entry
	total, savedCount int // number of all entries, and of those that go into the position file
}

func (l *entryList) push(e *Entry) {
	e.prev, e.next = l.last, nil
	if l.last != nil {
		l.last.next = e
	} else {
		l.first = e
	}
	l.last = e
	l.total++
	if !e.unsaved {
		l.savedCount++
	}
}

func (l *entryList) remove(e *Entry) {
	l.relink(e, e.next, e.prev)
	e.prev, e.next = nil, nil
	l.total--
	if !e.unsaved {
		l.savedCount--
	}
}

// replace puts e into the list where old was.
func (l *entryList) replace(old, e *Entry) {
	e.prev, e.next = old.prev, old.next
	l.relink(old, e, e)
	old.prev, old.next = nil, nil
}

// relink makes e's predecessor point to newNext, and e's successor point to newPrev. It
// updates the list's ends if e is first or last.
func (l *entryList) relink(e, newNext, newPrev *Entry) {
	if e.prev != nil {
		e.prev.next = newNext
	} else {
		l.first = newNext
	}
	if e.next != nil {
		e.next.prev = newPrev
	} else {
		l.last = newPrev
	}
}

// slab allocates entries in blocks. The blocks are small, so that a long-lived entry
// pins little memory.
type slab []Entry

func (s *slab) alloc() *Entry {
	if len(*s) == 0 {
		*s = make([]Entry, 16)
	}
	e := &(*s)[0]
	*s = (*s)[1:]
	return e
}
