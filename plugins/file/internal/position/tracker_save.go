// SPDX-License-Identifier: Apache-2.0

package position

import (
	"encoding/binary"
	"slices"
)

// flush appends the unsaved changes to the position file. It writes a snapshot of the
// whole position instead if there is no room for the changes, the last write failed or
// the file was just opened. The caller holds t.mu.
func (t *Tracker) flush() error {
	if !t.dirty {
		return nil
	}
	recreated, err := t.recreateIfRemoved()
	if err != nil {
		return err
	}
	t.encodePendingIDs()
	if t.readPositionMoved {
		t.addChange(changeMoved, func(b []byte) []byte { return appendDelta(b, t.deltaBase, t.stored.next) })
	}
	if !t.needSnapshot && t.store.fits(len(t.pending)) {
		err = t.store.append(t.pending)
	} else {
		t.lastChecksum, err = t.store.switchSlot(t.encodeSnapshot())
	}
	if err == nil && t.needSync {
		err = t.store.sync()
		t.needSync = err != nil
	}
	t.pending, t.readPositionMoved = t.pending[:0], false
	t.needSnapshot, t.dirty = err != nil, err != nil
	if err == nil && recreated {
		err = &RecreatedError{Path: t.store.path}
	}
	return err
}

// encodePendingIDs encodes t.settledIDs and t.redeliveredIDs as changes in t.pending.
func (t *Tracker) encodePendingIDs() {
	if len(t.settledIDs) > 0 {
		t.addChange(changeSettled, func(b []byte) []byte { return appendRuns(b, t.settledIDs) })
		t.settledIDs = t.settledIDs[:0]
	}
	if len(t.redeliveredIDs) > 0 {
		t.addChange(changeRedeliver, func(b []byte) []byte { return appendRuns(b, t.redeliveredIDs) })
		t.redeliveredIDs = t.redeliveredIDs[:0]
	}
}

// addChange encodes one change to the position and appends it to t.pending. It does
// nothing if the next write is a snapshot, which includes the change anyway.
func (t *Tracker) addChange(kind byte, body func(b []byte) []byte) {
	if t.needSnapshot {
		return
	}
	at := len(t.pending)
	t.pending = append(t.pending, make([]byte, changeHeadLen)...)
	t.pending = body(append(t.pending, kind))
	t.lastChecksum = fillChangeHead(t.pending[at:], t.lastChecksum)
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

// encodeSnapshot encodes the whole position, after slotHeadLen bytes that
// [store.switchSlot] fills in. It assigns new ids to the entries, starting at 0.
func (t *Tracker) encodeSnapshot() []byte {
	b := append(t.pending[:0], make([]byte, slotHeadLen)...)
	b = appendState(b, &t.stored, t.list.savedCount)
	t.deltaBase, t.nextID = t.stored.next, 0
	b = slices.Grow(b, 4*t.list.savedCount)
	for e := t.list.first; e != nil; e = e.next {
		if e.unsaved {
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
