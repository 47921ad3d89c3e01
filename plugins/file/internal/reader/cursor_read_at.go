// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"context"
	"errors"
	"io"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// initialReadSize is the size of the first read for a single record.
const initialReadSize = 8 << 10

// Read returns the record at the given location without moving the cursor. It is safe
// to call concurrently with Next. It returns a *[Problem] if the record is corrupt or
// its file is gone, and a *[PositionError] if the location is past the end.
func (c *Cursor) Read(ctx context.Context, at Place) (Record, error) {
	if err := c.checkOpen(ctx); err != nil {
		return Record{}, err
	}
	s, err := c.r.openByCreated(at.Created)
	if err != nil {
		return Record{}, err
	}
	defer c.r.release(s)
	if rec, ok := c.r.cachedRecord(s, at.Offset); ok {
		return rec, nil
	}
	size, change, err := s.stat()
	switch {
	case err != nil:
		return Record{}, err
	case change != nil:
		return Record{}, &Problem{Kind: change.kind, Path: s.file.Path, Offset: at.Offset, Reason: change.reason}
	case at.Offset < format.HeaderSize || at.Offset >= size:
		return Record{}, &PositionError{Path: s.file.Path, Offset: at.Offset, Size: size}
	}
	return s.readRecord(at, size)
}

// cachedRecord returns the record at off if a cached chunk has it.
func (r *Reader) cachedRecord(s *source, off int64) (Record, bool) {
	r.cache.mu.Lock()
	defer r.cache.mu.Unlock()
	ch := s.chunkAt(off)
	if ch == nil {
		return Record{}, false
	}
	at := uint32(off - ch.off)
	i := ch.search(at)
	if i == len(ch.entries) || ch.entries[i].at != at {
		return Record{}, false
	}
	ch.neverRecycle = true
	return ch.record(&ch.entries[i]), true
}

// readRecord reads one record from the file, bypassing the cache.
func (s *source) readRecord(at Place, size int64) (Record, error) {
	p := format.Parser{Interval: s.header.Interval}
	var rec format.Record
	for n := min(initialReadSize, size-at.Offset); ; {
		buf := make([]byte, n)
		if err := s.readFull(buf, at.Offset); err != nil {
			return Record{}, err
		}
		used, err := p.Next(buf, at.Offset, &rec)
		if err == nil {
			b := builder{parser: p}
			e := b.makeEntry(buf, at.Offset, 0, used, &rec)
			return Record{
				Key: s.r.intern(rec.Key), Sequence: rec.Sequence, Time: rec.Time, Payload: rec.Payload,
				At: Place{Created: at.Created, Offset: at.Offset + int64(e.at)},
			}, nil
		}
		if damage, ok := errors.AsType[*format.DamageError](err); ok {
			return Record{}, s.damageProblem(damage)
		}
		short, ok := errors.AsType[*format.ShortError](err)
		if !ok || at.Offset+int64(short.Need) > size {
			return Record{}, &Problem{Kind: TornTail, Path: s.file.Path, Offset: at.Offset, Reason: "the record is incomplete: " + io.ErrUnexpectedEOF.Error()}
		}
		n = max(int64(short.Need), n+1)
	}
}
