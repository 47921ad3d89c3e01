// SPDX-License-Identifier: Apache-2.0

package position

import "slices"

// Deliver notes that the given records are being delivered for the first time, and
// appends an [Entry] for each to dst. The records must be in stream order, and next is
// the read position after them. Call Save before passing them to the host.
func (t *Tracker) Deliver(dst []*Entry, records []RecordRef, next Place) []*Entry {
	if len(records) == 0 {
		return dst
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.encodePendingIDs()
	tracked := t.addToStoredState(records, next)
	for i, r := range records {
		e := t.slab.alloc()
		*e = Entry{Place: r.Place, Attempt: 1, unsaved: i >= tracked}
		if i < tracked {
			e.id = t.nextID
			t.nextID++
		}
		t.list.push(e)
		dst = append(dst, e)
	}
	return dst
}

// addToStoredState adds as many records to the stored position as MaxUnsettled allows, and returns
// how many it added.
func (t *Tracker) addToStoredState(records []RecordRef, next Place) int {
	if t.overflowed {
		return 0
	}
	n := min(len(records), MaxUnsettled-t.list.savedCount)
	if n < len(records) {
		t.overflowed, next = true, records[n].Place
	}
	t.stored.next, t.readPositionMoved, t.dirty = next, n == 0, true
	if n > 0 {
		t.stored.last, t.stored.hasLast = records[n-1], true
		t.addDeliverChange(records[:n])
	}
	return n
}

// PeekRedelivery returns the first entry of the redelivery queue, or nil. The entry
// stays queued until Redeliver or DropRedelivery.
func (t *Tracker) PeekRedelivery() *Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.queue.head()
}

// Redeliver dequeues the first redelivery and returns a new entry for it, with the next
// attempt number. Call Save before passing it to the host.
func (t *Tracker) Redeliver() *Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.queue.pop()
	e := t.slab.alloc()
	*e = *old
	e.Attempt, e.stage = saturatingInc(old.Attempt), inFlight
	t.list.replace(old, e)
	old.stage = finished
	if !e.unsaved {
		t.redeliveredIDs = append(t.redeliveredIDs, e.id)
		t.dirty = true
	}
	return e
}

// DropRedelivery dequeues the first redelivery and marks it as settled. Call it when
// the record can no longer be read.
func (t *Tracker) DropRedelivery() {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.queue.pop()
	e.stage = finished
	t.list.remove(e)
	t.markSettled(e)
}

// Settle applies the verdicts, sets their outcomes and saves the position. If the save
// fails, the verdicts still apply and are saved with the next change. A crash before
// that redelivers the records.
func (t *Tracker) Settle(vs []Verdict) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range vs {
		v := &vs[i]
		v.Outcome = Done
		switch e := v.Entry; {
		case e.stage != inFlight:
			v.Outcome = Stale
		case v.Requeue:
			e.stage = queued
			t.queue.push(e)
		default:
			e.stage = finished
			t.list.remove(e)
			t.markSettled(e)
		}
	}
	return t.flush()
}

// markSettled makes the next save store e as settled.
func (t *Tracker) markSettled(e *Entry) {
	if !e.unsaved {
		t.settledIDs = append(t.settledIDs, e.id)
		t.dirty = true
	}
}

// Release marks deliveries that will get no verdict. They are redelivered when the
// group is reopened.
func (t *Tracker) Release(es ...*Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range es {
		t.release(e)
	}
}

func (t *Tracker) release(e *Entry) {
	if e.stage == inFlight {
		e.stage = released
		t.releasedCount++
	}
}

// RefundAttempts decrements the attempt count of each in-flight delivery, on the
// assumption that no handler started it. Released deliveries and the entries passed as
// arguments keep their counts. The caller must not deliver or settle afterwards.
//
// [Tracker.Close] saves the new counts, which requires rewriting the whole position. If
// that write fails, the old counts remain. RefundAttempts therefore saves pending
// changes first, because that smaller write is more likely to succeed.
func (t *Tracker) RefundAttempts(handled ...*Entry) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.flush()
	for _, e := range handled {
		t.release(e)
	}
	for e := t.list.first; e != nil; e = e.next {
		if e.stage != inFlight {
			continue
		}
		e.stage = finished
		e.Attempt--
		if !e.unsaved {
			t.needSnapshot, t.dirty = true, true
		}
	}
	return err
}

// queue is the FIFO queue of entries that wait for redelivery.
type queue struct {
	items []*Entry
	first int
}

func (q *queue) push(e *Entry) { q.items = append(q.items, e) }

func (q *queue) head() *Entry {
	if q.first == len(q.items) {
		return nil
	}
	return q.items[q.first]
}

func (q *queue) pop() *Entry {
	e := q.items[q.first]
	q.items[q.first] = nil
	q.first++
	if q.first > len(q.items)/2 {
		q.items = slices.Delete(q.items, 0, q.first)
		q.first = 0
	}
	return e
}
