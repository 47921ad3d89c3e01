// SPDX-License-Identifier: Apache-2.0

package position

import (
	"encoding/binary"
	"slices"
)

// flush appends the unsaved changes. It writes a snapshot instead if the slot is full,
// the last write failed or the file was just opened. The caller holds t.mu.
func (t *Tracker) flush() error {
	if !t.dirty {
		return nil
	}
	recreated, err := t.recreateIfDetached()
	if err != nil {
		return err
	}
	t.encodeBatched()
	if t.moved {
		t.addChange(changeMoved, func(b []byte) []byte { return appendDelta(b, t.prev, t.stored.next) })
	}
	if !t.needSnapshot && t.store.fits(len(t.pending)) {
		err = t.store.append(t.pending)
	} else {
		t.sum, err = t.store.switchSlot(t.encodeSnapshot())
	}
	t.pending, t.moved = t.pending[:0], false
	t.needSnapshot, t.dirty = err != nil, err != nil
	if err == nil && recreated {
		err = &RecreatedError{Path: t.store.path}
	}
	return err
}

// encodeBatched turns the collected settled and redelivered ids into pending changes.
func (t *Tracker) encodeBatched() {
	if len(t.settled) > 0 {
		t.addChange(changeSettled, func(b []byte) []byte { return appendRuns(b, t.settled) })
		t.settled = t.settled[:0]
	}
	if len(t.redelivered) > 0 {
		t.addChange(changeRedeliver, func(b []byte) []byte { return appendRuns(b, t.redelivered) })
		t.redelivered = t.redelivered[:0]
	}
}

// addChange appends a change to t.pending, unless the next write is a snapshot.
func (t *Tracker) addChange(kind byte, body func(b []byte) []byte) {
	if t.needSnapshot {
		return
	}
	at := len(t.pending)
	t.pending = append(t.pending, make([]byte, changeHeadLen)...)
	t.pending = body(append(t.pending, kind))
	t.sum = sealChange(t.pending[at:], t.sum)
}

func (t *Tracker) addDeliverChange(records []RecordRef) {
	t.addChange(changeDeliver, func(b []byte) []byte {
		b = binary.AppendUvarint(b, uint64(len(records)))
		for _, r := range records {
			b = appendEntry(b, t.prev, r.Place, 1)
			t.prev = r.Place
		}
		last := records[len(records)-1]
		b = binary.AppendUvarint(b, last.Sequence)
		b = binary.AppendVarint(b, last.Time)
		return appendDelta(b, t.prev, t.stored.next)
	})
}

// encodeSnapshot encodes the state after a blank slot head and renumbers entries.
func (t *Tracker) encodeSnapshot() []byte {
	b := append(t.pending[:0], make([]byte, slotHeadLen)...)
	b = appendState(b, &t.stored, t.list.tracked)
	t.prev, t.nextID = t.stored.next, 0
	b = slices.Grow(b, 4*t.list.tracked)
	for e := t.list.first; e != nil; e = e.next {
		if e.untracked {
			continue
		}
		b = appendEntry(b, t.prev, e.Place, e.Attempt)
		t.prev = e.Place
		e.id = t.nextID
		t.nextID++
	}
	t.pending = b
	return b
}
