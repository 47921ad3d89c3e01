// SPDX-License-Identifier: Apache-2.0

package format

import (
	"encoding/binary"
	"fmt"

	"github.com/longshore-go/longshore/plugins/internal/streamkey"
)

// Parser decodes the records of one file.
type Parser struct {
	// Interval is the number of bytes from one [Beacon] to the next, from the file's
	// header.
	Interval uint32
	// Spill is a buffer in which the parser reassembles records that a [Beacon] splits.
	// When it is full, the parser replaces it with a new array and never moves existing
	// data. Records therefore stay valid until the caller reuses the buffer with
	// Spill[:0]. Set it to nil to release the memory.
	Spill []byte

	spans []span                          // the pieces of the current record, if beacons split it
	head  [1 + MaxKey + headFixedLen]byte // scratch space to reassemble the fields before the payload
}

// Next decodes one record into rec and returns the number of bytes consumed. b starts
// at the file offset off, which must be a record boundary. If a beacon starts at off,
// Next consumes it too.
//
// The error is a *ShortError or a *DamageError. After an error nothing is consumed, and
// rec is valid only if DamageError.Resume is set.
func (p *Parser) Next(b []byte, off int64, rec *Record) (int, error) {
	begin, payloadLen, err := p.ReadHead(b, off, rec)
	if err != nil {
		return 0, err
	}
	headLen := 1 + len(rec.Key) + headFixedLen
	total := headLen + payloadLen + TailLen
	end := begin + total
	if int64(total) > p.bytesToBeacon(off+int64(begin)) {
		if end, err = p.findSpans(b, off, begin, total, total, rec); err != nil {
			return 0, err
		}
		r := p.joinSpans(b, total)
		rec.decodeHead(r, len(rec.Key))
		return p.verifyRecord(r, b, off, begin, end, headLen, rec)
	}
	if end > len(b) {
		return 0, &ShortError{Need: end}
	}
	return p.verifyRecord(b[begin:end], b, off, begin, end, headLen, rec)
}

// ReadHead is like Next but decodes only the record's head, the fields before the
// payload. It returns the record's index in b and its payload length. If a [Beacon]
// splits the head, rec.Key is valid only until the next call.
func (p *Parser) ReadHead(b []byte, off int64, rec *Record) (begin, payloadLen int, err error) {
	*rec = Record{}
	room := p.bytesToBeacon(off)
	if room == int64(p.Interval) && off > 0 {
		if begin, err = p.skipBeacon(b, off); err != nil {
			return 0, 0, err
		}
		room -= int64(begin)
	}
	at := off + int64(begin)
	r := b[begin:]
	if len(r) == 0 {
		return 0, 0, &ShortError{Need: begin + RecordOverhead + 1}
	}
	k := int(r[0])
	if k == 0 || k > MaxKey {
		return 0, 0, &DamageError{Offset: at, Reason: fmt.Sprintf("a record with a key of %d bytes", k)}
	}
	headLen := 1 + k + headFixedLen
	if int64(headLen) > room || headLen > len(r) {
		if keyPrefix := r[1:min(int64(len(r)), int64(1+k), room)]; !streamkey.ValidChars(keyPrefix) {
			return 0, 0, newKeyDamageError(keyPrefix, at)
		}
		if _, err := p.findSpans(b, off, begin, headLen, 0, rec); err != nil {
			return 0, 0, err
		}
		r = p.head[:0]
		for _, s := range p.spans {
			r = append(r, b[s.from:s.to]...)
		}
	}
	n := rec.decodeHead(r, k)
	if !streamkey.ValidChars(rec.Key) {
		return 0, 0, newKeyDamageError(rec.Key, at)
	}
	if n > int64(MaxPayload) {
		return 0, 0, newRecordDamageError(rec, at, "a payload of %d bytes, at most %d are possible", n, MaxPayload)
	}
	return begin, int(n), nil
}

// bytesToBeacon returns the distance from the file offset off to the next multiple of
// p.Interval, where a [Beacon] starts.
func (p *Parser) bytesToBeacon(off int64) int64 {
	return int64(p.Interval) - off%int64(p.Interval)
}

// verifyRecord sets rec's payload and checks its checksum and delimiter. r is the whole
// record with any beacons removed, and b[begin:end] is the record's range in the input.
func (p *Parser) verifyRecord(r, b []byte, off int64, begin, end, headLen int, rec *Record) (int, error) {
	tail := len(r) - TailLen
	at := off + int64(begin)
	rec.Payload = r[headLen:tail:tail]
	rec.Checksum = binary.BigEndian.Uint16(r[tail:])
	if last := r[len(r)-1]; last != delimiter {
		return 0, newRecordDamageError(rec, at, "it closes with %02x, not with %02x", last, delimiter)
	}
	if crc := Checksum(rec.Payload); crc != rec.Checksum {
		err := newRecordDamageError(rec, at, "the payload has the checksum %04x, the record says %04x", crc, rec.Checksum)
		if p.couldStartRecordOrBeacon(b[end:], off+int64(end)) {
			err.Resume = end
		}
		return 0, err
	}
	return end, nil
}

// couldStartRecordOrBeacon reports whether b, at the file offset off, could be the start of a
// record or beacon. It reports true if b is empty.
func (p *Parser) couldStartRecordOrBeacon(b []byte, off int64) bool {
	if len(b) == 0 {
		return true
	}
	if off%int64(p.Interval) == 0 {
		return b[0] == delimiter
	}
	k := int(b[0])
	return k > 0 && k <= MaxKey && streamkey.ValidChars(b[1:min(len(b), 1+k, int(p.bytesToBeacon(off)))])
}

func newKeyDamageError(key []byte, off int64) *DamageError {
	return &DamageError{Offset: off, Reason: "a record with the key " + quote(key)}
}

func newRecordDamageError(rec *Record, off int64, format string, args ...any) *DamageError {
	return &DamageError{Offset: off, Key: string(rec.Key), Sequence: rec.Sequence, Reason: fmt.Sprintf(format, args...)}
}
