// SPDX-License-Identifier: Apache-2.0

package position

import (
	"encoding/binary"
	"fmt"
	"math"
)

// slot is one of the two areas in which a position file stores the state, after
// decoding. Each holds a snapshot followed by a log of changes. See encode.go for the
// layout.
type slot struct {
	counter  uint64
	end      int    // offset in the slot after the last valid change
	checksum uint32 // checksum of the last valid change, or of the snapshot if there is none
	state    state
}

// decodeSlot decodes a slot. It returns nil for an unused or partly written slot, and
// an error if the checksums match but the contents are invalid.
func decodeSlot(b []byte) (*slot, error) {
	if len(b) < slotHeadLen || [4]byte(b) != slotMagic {
		return nil, nil
	}
	n := binary.BigEndian.Uint32(b[12:])
	if uint64(n) > uint64(len(b)-slotHeadLen) {
		return nil, nil
	}
	s := &slot{counter: binary.BigEndian.Uint64(b[4:]), end: slotHeadLen + int(n), checksum: binary.BigEndian.Uint32(b[16:])}
	if slotChecksum(b[:s.end]) != s.checksum {
		return nil, nil
	}
	d := decoder{rest: b[slotHeadLen:s.end]}
	d.readState()
	for d.errReason == "" {
		body := s.nextChange(b)
		if body == nil {
			break
		}
		d.rest = body
		d.applyChange()
	}
	if d.errReason != "" {
		return nil, fmt.Errorf("slot %d, before offset %d: %s", s.counter, s.end, d.errReason)
	}
	s.state = d.result()
	return s, nil
}

// nextChange consumes and returns the body of the next change. It returns nil if no
// valid change follows.
func (s *slot) nextChange(b []byte) []byte {
	if len(b)-s.end < changeHeadLen+1 {
		return nil
	}
	n := binary.BigEndian.Uint32(b[s.end:])
	if n == 0 || uint64(n) > uint64(len(b)-s.end-changeHeadLen) {
		return nil
	}
	body := b[s.end+changeHeadLen:][:n]
	sum := binary.BigEndian.Uint32(b[s.end+4:])
	if changeChecksum(body, s.checksum) != sum {
		return nil
	}
	s.checksum, s.end = sum, s.end+changeHeadLen+int(n)
	return body
}

// decoder rebuilds a state from a slot's snapshot and changes.
type decoder struct {
	rest           []byte
	errReason      string // first decoding error, or ""
	decoded        state
	settled        []bool // whether each element of decoded.unsettled has since been settled
	unsettledCount int
	deltaBase      Place // location of the previous record; the next location is stored relative to it
}

func (d *decoder) fail(reason string) {
	if d.errReason == "" {
		d.errReason = reason
	}
	d.rest = nil
}

func (d *decoder) uint(limit uint64) uint64 {
	v, n := binary.Uvarint(d.rest)
	if n <= 0 || v > limit {
		d.fail("a number is truncated or too large")
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *decoder) int() int64 {
	v, n := binary.Varint(d.rest)
	if n <= 0 {
		d.fail("a number is truncated")
		return 0
	}
	d.rest = d.rest[n:]
	return v
}

func (d *decoder) readDelta(from Place) Place {
	return Place{Created: from.Created + d.int(), Offset: from.Offset + d.int()}
}

func (d *decoder) readState() {
	d.decoded.next = d.readDelta(Place{})
	d.decoded.hasLast = d.uint(1) == 1
	if d.decoded.hasLast {
		d.decoded.last.Place = d.readDelta(Place{})
		d.decoded.last.Sequence = d.uint(math.MaxUint64)
		d.decoded.last.Time = d.int()
	}
	d.deltaBase = d.decoded.next
	d.readEntries()
	d.expectEnd()
}

func (d *decoder) expectEnd() {
	if len(d.rest) > 0 {
		d.fail("unexpected trailing data")
	}
}

// readEntries decodes a list of unsettled records and appends them to
// d.decoded.unsettled.
func (d *decoder) readEntries() {
	n := d.uint(MaxUnsettled)
	d.unsettledCount += int(n)
	if d.unsettledCount > MaxUnsettled {
		d.fail("there are too many unsettled records")
	}
	for ; n > 0 && d.errReason == ""; n-- {
		head := d.uint(math.MaxUint32<<1 | 1)
		p := d.deltaBase
		if head&1 != 0 {
			p.Created += d.int()
		}
		p.Offset += d.int()
		d.deltaBase = p
		d.decoded.unsettled = append(d.decoded.unsettled, savedEntry{place: p, deliveries: uint32(head >> 1)})
		d.settled = append(d.settled, false)
	}
}

func (d *decoder) applyChange() {
	kind := d.rest[0]
	d.rest = d.rest[1:]
	switch kind {
	case changeDeliver:
		d.applyDeliver()
	case changeRedeliver:
		d.readRuns(func(i uint64) { d.decoded.unsettled[i].deliveries = saturatingInc(d.decoded.unsettled[i].deliveries) })
	case changeSettled:
		d.readRuns(func(i uint64) { d.settled[i] = true; d.unsettledCount-- })
	case changeMoved:
		d.decoded.next = d.readDelta(d.deltaBase)
	default:
		d.fail(fmt.Sprintf("a change of the unknown kind %d", kind))
	}
	d.expectEnd()
}

func (d *decoder) applyDeliver() {
	oldLen := len(d.decoded.unsettled)
	d.readEntries()
	if len(d.decoded.unsettled) == oldLen {
		d.fail("an empty delivery entry")
	}
	d.decoded.hasLast = true
	d.decoded.last = RecordRef{Place: d.deltaBase, Sequence: d.uint(math.MaxUint64), Time: d.int()}
	d.decoded.next = d.readDelta(d.deltaBase)
}

// readRuns decodes a run-length encoded list of indexes into d.decoded.unsettled, and
// calls visit for each index.
func (d *decoder) readRuns(visit func(i uint64)) {
	at, entryCount := uint64(0), uint64(len(d.decoded.unsettled))
	for n := d.uint(entryCount); n > 0 && d.errReason == ""; n-- {
		at += d.uint(entryCount)
		for k := d.uint(entryCount); k > 0 && d.errReason == ""; k-- {
			if at >= entryCount || d.settled[at] {
				d.fail("an entry refers to an unknown record")
				return
			}
			visit(at)
			at++
		}
	}
}

// result returns the decoded state without the settled records.
func (d *decoder) result() state {
	live := d.decoded.unsettled[:0]
	for i, u := range d.decoded.unsettled {
		if !d.settled[i] {
			live = append(live, u)
		}
	}
	d.decoded.unsettled = live
	return d.decoded
}

// saturatingInc returns count+1, stopping at math.MaxUint32.
func saturatingInc(count uint32) uint32 {
	if count == math.MaxUint32 {
		return count
	}
	return count + 1
}
