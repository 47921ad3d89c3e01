// SPDX-License-Identifier: Apache-2.0

package position

import (
	"os"
	"sync"
	"time"
)

// MaxUnsettled is the maximum number of unsettled records in a saved position. Beyond
// it, the position stops advancing. Later records are still delivered and settled, but
// are redelivered when the group is reopened.
const MaxUnsettled = 1 << 16

// Tracker is the position of one group in one stream. It is safe for concurrent use,
// except that only one goroutine can use PeekRedelivery, Redeliver and DropRedelivery.
type Tracker struct {
	// mu is held during file writes to keep changes in order. Only the two goroutines
	// of one subscription contend for it.
	mu    sync.Mutex
	store store
	isNew bool

	stored     state // the position to save, without its unsettled records, which are in t.list
	list       entryList
	queue      queue
	slab       slab
	overflowed bool // MaxUnsettled was exceeded, so stored.next no longer advances

	releasedCount int // number of entries in t.list that were released without a verdict

	needSnapshot      bool     // the next write must store the whole state, not just the changes
	needSync          bool     // the next write must survive a power failure; see Reset
	dirty             bool     // there are unsaved changes
	readPositionMoved bool     // stored.next changed without a delivery
	redeliveredIDs    []uint32 // IDs of redelivered records that are not yet encoded in t.pending
	settledIDs        []uint32 // IDs of settled records that are not yet encoded in t.pending
	pending           []byte   // encoded changes that are not yet written
	lastChecksum      uint32   // checksum of the last change or snapshot
	nextID            uint32   // Entry.id for the next new record
	deltaBase         Place    // location of the last encoded record; the next is stored relative to it
}

// Outcome is the result of applying a verdict.
type Outcome uint8

// These are the values that [Tracker.Settle] stores in Verdict.Outcome.
const (
	Done  Outcome = iota
	Stale         // the delivery is no longer in flight
)

// Verdict settles one delivery.
type Verdict struct {
	Entry   *Entry
	Requeue bool // redeliver the record instead of acking it
	Outcome Outcome
}

// Open opens and locks a group's position for one subscription. name is the
// subscription's key or pattern. The file is in groupsDir/group. owner identifies the
// caller in the *LockedError that other readers get. Open can also return a *NameError,
// a *CorruptError or a file system error.
func Open(groupsDir, group, name, owner string) (*Tracker, error) {
	if err := checkNames(group, name); err != nil {
		return nil, err
	}
	f, err := openFile(groupsDir, group, name, owner)
	if err != nil {
		return nil, err
	}
	reopen := func() (*os.File, error) { return openFile(groupsDir, group, name, owner) }
	t, err := open(&file{File: f, reopen: reopen, lastCheck: time.Now()}, f.Name())
	if err != nil {
		f.Close() //nolint:errcheck // nothing was written
		return nil, err
	}
	return t, nil
}

func open(d positionFile, path string) (*Tracker, error) {
	t := &Tracker{store: store{disk: d, path: path}, needSnapshot: true}
	s, err := t.store.load()
	if err != nil {
		return nil, err
	}
	if s == nil {
		t.isNew = true
		return t, nil
	}
	for _, u := range s.unsettled {
		e := t.slab.alloc()
		*e = Entry{Place: u.place, Attempt: u.deliveries, stage: queued}
		t.list.push(e)
		t.queue.push(e)
	}
	s.unsettled = nil
	t.stored = *s
	return t, nil
}

// Path returns the path of the position file.
func (t *Tracker) Path() string { return t.store.path }

// IsNew reports whether the group has no position yet.
func (t *Tracker) IsNew() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.isNew
}

// Next returns the location in the stream at which to read new records.
func (t *Tracker) Next() Place {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stored.next
}

// Last returns the last delivered record. It reports false if there has been no
// delivery since Reset.
func (t *Tracker) Last() (RecordRef, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stored.last, t.stored.hasLast
}

// Unsettled returns the number of unsettled records in the saved position.
func (t *Tracker) Unsettled() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.list.savedCount
}

// Unacked returns the number of delivered records that are in flight, queued for redelivery or
// released. Unlike Unsettled, it includes those beyond MaxUnsettled.
func (t *Tracker) Unacked() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.list.total
}

// Idle reports whether no delivery is in flight or queued for redelivery. Released
// deliveries do not count.
func (t *Tracker) Idle() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.list.total == t.releasedCount
}

// Full reports whether more than MaxUnsettled records have been unsettled at once. If
// so, the saved read position stays where it is until Reset is called or the group is
// reopened.
func (t *Tracker) Full() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.overflowed
}

// Reset moves the position to the given location and forgets all unsettled deliveries,
// so their verdicts become stale. It saves and syncs immediately, because a group that
// lost its first position or a seek could skip records. If the save fails, the reset
// still applies and is saved with the next change.
func (t *Tracker) Reset(at Place) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for e := t.list.first; e != nil; e = e.next {
		e.stage = finished
	}
	t.list, t.queue, t.releasedCount, t.overflowed, t.isNew = entryList{}, queue{}, 0, false, false
	t.stored = state{next: at}
	t.needSnapshot, t.needSync, t.dirty = true, true, true
	return t.flush()
}

// Advance moves the read position without delivering records. It does not write the
// file, so the new position is stored by the next save.
func (t *Tracker) Advance(next Place) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.overflowed && next != t.stored.next {
		t.stored.next, t.readPositionMoved, t.dirty = next, true, true
	}
}

// Save writes any unsaved changes.
func (t *Tracker) Save() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.flush()
}

// Close saves the position and unlocks the file.
func (t *Tracker) Close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	err := t.flush()
	cerr := t.store.disk.Close()
	if err == nil {
		err = cerr
	}
	return err
}
