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
	t.encodeCollectedIDs()
	if t.nextMoved {
		t.addChange(changeMoved, func(b []byte) []byte { return appendDelta(b, t.deltaBase, t.stored.next) })
	}
	if !t.needSnapshot && t.store.fits(len(t.pending)) {
		err = t.store.append(t.pending)
	} else {
		t.lastChecksum, err = t.store.switchSlot(t.encodeSnapshot())
	}
	t.pending, t.nextMoved = t.pending[:0], false
	t.needSnapshot, t.dirty = err != nil, err != nil
	if err == nil && recreated {
		err = &RecreatedError{Path: t.store.path}
	}
	return err
}

// encodeCollectedIDs encodes t.settledIDs and t.redeliveredIDs as changes in t.pending.
func (t *Tracker) encodeCollectedIDs() {
	if len(t.settledIDs) > 0 {
		t.addChange(changeSettled, func(b []byte) []byte { return appendRuns(b, t.settledIDs) })
		t.settledIDs = t.settledIDs[:0]
	}
	if len(t.redeliveredIDs) > 0 {
		t.addChange(changeRedeliver, func(b []byte) []byte { return appendRuns(b, t.redeliveredIDs) })
		t.redeliveredIDs = t.redeliveredIDs[:0]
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
	t.lastChecksum = sealChange(t.pending[at:], t.lastChecksum)
}

func (t *Tracker) addDeliverChange(records []RecordRef) {
	t.addChange(changeDeliver, func(b []byte) []byte {
		b = binary.AppendUvarint(b, uint64(len(records)))
		for _, r := range records {
			b = appendEntry(b, t.deltaBase, r.Place, 1)
			t.deltaBase = r.Place
		}
		last := records[len(records)-1]
		b = binary.AppendUvarint(b, last.Sequence)
		b = binary.AppendVarint(b, last.Time)
		return appendDelta(b, t.deltaBase, t.stored.next)
	})
}

// encodeSnapshot returns a snapshot of the position, preceded by space for the slot
// head. It assigns new ids to the entries, starting at 0.
func (t *Tracker) encodeSnapshot() []byte {
	b := append(t.pending[:0], make([]byte, slotHeadLen)...)
	b = appendState(b, &t.stored, t.list.tracked)
	t.deltaBase, t.nextID = t.stored.next, 0
	b = slices.Grow(b, 4*t.list.tracked)
	for e := t.list.first; e != nil; e = e.next {
		if e.untracked {
			continue
		}
		b = appendEntry(b, t.deltaBase, e.Place, e.Attempt)
		t.deltaBase = e.Place
		e.id = t.nextID
		t.nextID++
	}
	t.pending = b
	return b
}
