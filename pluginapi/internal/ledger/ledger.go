// SPDX-License-Identifier: Apache-2.0

// Package ledger tracks the unsettled deliveries of one subscription stream. A [Ledger]
// assigns an id when a delivery is sent, finds its [Entry] when a verdict arrives, and
// totals the messages and bytes that count against the flow-control window.
package ledger

import "slices"

// Size limits of the ring buffer that holds a Ledger's entries. An entry that is still
// unsettled when the ring wraps around moves to the overflow map, so one slow delivery
// neither grows the ring nor delays later ones.
const (
	minRing = 64
	maxRing = 1 << 16
)

// Entry is one unsettled delivery.
type Entry struct {
	ID            uint64 // 0 marks a free slot
	Handle        any
	Scope         string
	Bytes         int64
	Profile       uint32
	Settling      bool // an ack, requeue or reject is being applied
	Deferred      bool // Settle has returned, but pluginapi.Held will report the result later
	WantResult    bool // the host wants the deferred result even if the verdict succeeds
	AcceptedEarly bool // pluginapi.Held reported the deferred result before Settle returned
}

// Ledger assigns ids starting at 1 and finds entries by id. It is not safe for
// concurrent use.
type Ledger struct {
	ring     []Entry
	overflow map[uint64]*Entry
	next     uint64
	messages int
	bytes    int64
}

// New returns a ledger for a window of the given number of messages.
func New(window uint64) *Ledger {
	return &Ledger{ring: make([]Entry, ringSize(window)), next: 1}
}

// ringSize returns twice the window, rounded up to a power of two and clamped to the
// limits. It doubles the window because verdicts that arrive out of order spread the
// unsettled ids over more than one window.
func ringSize(window uint64) int {
	size := minRing
	for size < maxRing && uint64(size) < 2*min(window, maxRing) {
		size *= 2
	}
	return size
}

// Grow enlarges the ring to suit window. The ring never shrinks.
func (l *Ledger) Grow(window uint64) {
	size := ringSize(window)
	if size <= len(l.ring) {
		return
	}
	old := l.ring
	l.ring = make([]Entry, size)
	for i := range old {
		if e := &old[i]; e.ID != 0 {
			l.ring[e.ID&uint64(size-1)] = *e
		}
	}
}

// Next returns the id that the next entry gets.
func (l *Ledger) Next() uint64 { return l.next }

// Outstanding returns the unsettled messages and their bytes.
func (l *Ledger) Outstanding() (messages int, bytes int64) { return l.messages, l.bytes }

// Add records a delivery and returns its id.
func (l *Ledger) Add(e Entry) uint64 {
	slot := &l.ring[l.next&uint64(len(l.ring)-1)]
	if slot.ID != 0 {
		if l.overflow == nil {
			l.overflow = make(map[uint64]*Entry)
		}
		kept := *slot
		l.overflow[kept.ID] = &kept
	}
	e.ID = l.next
	*slot = e
	l.next++
	l.messages++
	l.bytes += e.Bytes
	return e.ID
}

// Find returns the entry for id, or nil if there is none. The pointer is valid until
// the next Add, Grow or Remove.
func (l *Ledger) Find(id uint64) *Entry {
	if id == 0 {
		return nil
	}
	if e := &l.ring[id&uint64(len(l.ring)-1)]; e.ID == id {
		return e
	}
	return l.overflow[id]
}

// Remove deletes the entry for id and reports whether it existed.
func (l *Ledger) Remove(id uint64) bool {
	e := l.Find(id)
	if e == nil {
		return false
	}
	l.messages--
	l.bytes -= e.Bytes
	if slot := &l.ring[id&uint64(len(l.ring)-1)]; slot == e {
		*e = Entry{}
	} else {
		delete(l.overflow, id)
	}
	return true
}

// AppendRange appends the unsettled ids from first to last, in ascending order.
func (l *Ledger) AppendRange(ids []uint64, first, last uint64) []uint64 {
	last = min(last, l.next-1)
	if first == 0 {
		first = 1
	}
	if first > last {
		return ids
	}
	if len(l.overflow) > 0 {
		from := len(ids)
		for id := range l.overflow {
			if id >= first && id <= last {
				ids = append(ids, id)
			}
		}
		slices.Sort(ids[from:])
	}
	// The ring holds only the most recent len(l.ring) ids.
	if size := uint64(len(l.ring)); l.next > size {
		first = max(first, l.next-size)
	}
	for id := first; id <= last; id++ {
		if l.ring[id&uint64(len(l.ring)-1)].ID == id {
			ids = append(ids, id)
		}
	}
	return ids
}

// AppendAll appends all unsettled ids in ascending order.
func (l *Ledger) AppendAll(ids []uint64) []uint64 { return l.AppendRange(ids, 1, l.next-1) }
