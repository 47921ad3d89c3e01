// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"errors"
	"slices"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// builder parses a buffer and collects the location and key of each record, to make a
// [chunk]. It is reused between chunks.
type builder struct {
	entries         []entry
	keys            []string
	firstEntryByKey []uint32
	lastEntryByKey  []uint32
	keyIndexes      map[string]uint32
	joinedPayloads  [][]byte
	damaged         []damagedRange
	parser          format.Parser
}

// reset makes the builder ready for another chunk.
func (b *builder) reset(interval uint32) {
	b.entries, b.firstEntryByKey, b.lastEntryByKey, b.damaged = b.entries[:0], b.firstEntryByKey[:0], b.lastEntryByKey[:0], nil
	clear(b.keys)
	clear(b.joinedPayloads)
	b.keys, b.joinedPayloads = b.keys[:0], b.joinedPayloads[:0]
	b.keyIndexes = nil
	b.parser.Interval, b.parser.Spill = interval, nil
}

// keyIndex returns the index of a key in b.keys, adding the key if it is new.
func (b *builder) keyIndex(name []byte, intern func([]byte) string) (k uint32, known bool) {
	if n := len(b.entries); n > 0 {
		k = b.entries[n-1].key
		if b.keys[k] == string(name) {
			return k, true
		}
	}
	if b.keyIndexes != nil {
		k, known = b.keyIndexes[string(name)]
		if known {
			return k, true
		}
	} else {
		for i, key := range b.keys {
			if key == string(name) {
				return uint32(i), true
			}
		}
	}
	k = uint32(len(b.keys))
	key := intern(name)
	b.keys = append(b.keys, key)
	switch {
	case b.keyIndexes != nil:
		b.keyIndexes[key] = k
	case len(b.keys) > maxLinearKeys:
		b.keyIndexes = make(map[string]uint32, 4*maxLinearKeys)
		for i, key := range b.keys {
			b.keyIndexes[key] = uint32(i)
		}
	}
	return k, false
}

// add appends a record and links it to the previous record of its key.
func (b *builder) add(e entry, name []byte, intern func([]byte) string) {
	i := uint32(len(b.entries))
	k, known := b.keyIndex(name, intern)
	e.key = k
	if known {
		b.entries[b.lastEntryByKey[k]].next = i
		b.lastEntryByKey[k] = i
	} else {
		b.firstEntryByKey = append(b.firstEntryByKey, i)
		b.lastEntryByKey = append(b.lastEntryByKey, i)
	}
	b.entries = append(b.entries, e)
}

// build copies the parsed entries and keys into a new chunk. pinnedBytes is the size of
// the allocation that buf keeps alive.
func (b *builder) build(s *source, off, next int64, buf []byte, pinnedBytes int) *chunk {
	c := &chunk{src: s, off: off, next: next, buf: buf, pinnedBytes: pinnedBytes, keyIndexes: b.keyIndexes, damaged: b.damaged}
	if len(b.joinedPayloads) > 0 {
		c.joinedPayloads = slices.Clone(b.joinedPayloads)
	}
	c.entries = append(c.inline.entries[:0:1], b.entries...)
	c.keys = append(c.inline.keys[:0:1], b.keys...)
	c.firstEntryByKey = append(c.inline.firstEntryByKey[:0:1], b.firstEntryByKey...)
	return c
}

// parseEnd describes where and why parsing stopped. The field "at" is the index after the
// last complete record, and the other fields describe the bytes there.
type parseEnd struct {
	at     int
	need   int // the minimum length of the next record, if it is incomplete
	damage *format.DamageError
}

// parse adds an entry for each record in buf. The buffer was read from the file offset
// off, which must be between two records. size is the file size.
func (b *builder) parse(buf []byte, off, size int64, intern func([]byte) string) parseEnd {
	var rec format.Record
	at := 0
	for at < len(buf) {
		n, err := b.parser.Next(buf[at:], off+int64(at), &rec)
		if err != nil {
			s := b.classifyError(err, len(buf)-at, off+int64(at), size)
			s.at = at
			if s.damage == nil || s.damage.Resume == 0 {
				return s
			}
			b.damaged = append(b.damaged, damagedRange{at: uint32(at), end: uint32(at + s.damage.Resume), problem: skippedRecordProblem(s.damage)})
			at += s.damage.Resume
			continue
		}
		if len(rec.Key) == len(format.EndKey) && string(rec.Key) == format.EndKey {
			if rec.IsEnd() && b.atEOF(buf, at+n, off, size) {
				return parseEnd{at: at}
			}
			at += n
			continue
		}
		b.add(b.makeEntry(buf, off, at, n, &rec), rec.Key, intern)
		at += n
	}
	return parseEnd{at: at}
}

// atEOF reports whether the file ends at buf[at], or has only a [format.Beacon] after
// that.
func (b *builder) atEOF(buf []byte, at int, off, size int64) bool {
	fileOff := off + int64(at)
	if fileOff == size {
		return true
	}
	if fileOff%int64(b.parser.Interval) != 0 || at >= len(buf) {
		return false
	}
	next, _, err := b.parser.BoundaryAfterBeacon(buf[at:], fileOff)
	return err == nil && next == size
}

// makeEntry builds the entry for rec, which was parsed from buf[at:at+n].
func (b *builder) makeEntry(buf []byte, off int64, at, n int, rec *format.Record) entry {
	size := len(rec.Payload)
	e := entry{
		sequence: rec.Sequence, time: rec.Time,
		at: uint32(at), end: uint32(at + n), payloadAt: uint32(at + n - recordTailLen - size), payloadLen: uint32(size),
	}
	if (off+int64(at))%int64(b.parser.Interval) == 0 {
		// The parsed bytes begin with a [format.Beacon], so the record starts after it.
		if next, _, err := b.parser.BoundaryAfterBeacon(buf[at:], off+int64(at)); err == nil {
			e.at = uint32(next - off)
		}
	}
	if int(e.end-e.at) != format.RecordLen(rec.Key, size) {
		e.payloadAt = uint32(len(b.joinedPayloads)) | joinedFlag
		b.joinedPayloads = append(b.joinedPayloads, rec.Payload)
	}
	return e
}

// recordTailLen is the length of the checksum and delimiter after a payload.
const recordTailLen = 3

// classifyError converts a parse error at the file offset off to a parseEnd. The have
// argument is the number of bytes that the parser was given.
//
// A record with a bad checksum is safe to skip only if a plausible record follows. If
// the buffer ends too early to check that, classifyError asks for more bytes. If
// nothing follows in the file, it clears [format.DamageError].Resume so that the record
// is not skipped.
func (b *builder) classifyError(err error, have int, off, size int64) parseEnd {
	if short, ok := errors.AsType[*format.ShortError](err); ok {
		return parseEnd{need: short.Need}
	}
	damage, ok := errors.AsType[*format.DamageError](err)
	if !ok {
		return parseEnd{damage: &format.DamageError{Offset: off, Reason: err.Error()}}
	}
	if damage.Resume == 0 {
		return parseEnd{damage: damage}
	}
	const lookahead = 1 + format.MaxKey // enough to check the next record's key
	switch {
	case off+int64(damage.Resume) >= size:
		damage.Resume = 0
	case have-damage.Resume < lookahead && off+int64(have) < size:
		return parseEnd{need: min(damage.Resume+lookahead, int(size-off))}
	}
	return parseEnd{damage: damage}
}

// skippedRecordProblem returns the [Problem] to report when one corrupt record is
// skipped.
func skippedRecordProblem(d *format.DamageError) *Problem {
	return &Problem{Kind: Damage, Offset: d.Offset, Key: d.Key, Sequence: d.Sequence, Skipped: int64(d.Resume), Reason: d.Reason + "; the record is skipped"}
}
