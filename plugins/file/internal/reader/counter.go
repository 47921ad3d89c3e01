// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"context"
	"math"
	"slices"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// defaultSpanBytes is the target length of a [span]. Each count rereads at most one span, and a
// Counter uses 24 bytes of memory for each span.
const defaultSpanBytes = 2 << 20

// progress is the part of a cursor's state that a [Counter] reads.
type progress struct {
	at    Place
	after int64 // the cursor's start time; it skips records that are not later than this
	atEnd bool  // true if the cursor waits for new records, or is a replay that has stopped
}

// shareProgress copies the cursor's position for a Counter, because Next holds c.mu while it waits.
// The caller holds c.mu.
func (c *Cursor) shareProgress(waiting bool) {
	p := progress{at: Place{Created: c.created, Offset: c.off}, after: math.MinInt64, atEnd: waiting || c.paused}
	if c.filter.hasTime {
		p.after = c.filter.time
	}
	c.progressMu.Lock()
	defer c.progressMu.Unlock()
	c.progress = p
}

// Counter counts the records that a cursor has yet to return. It cannot subtract sequence numbers,
// because a pattern matches unknown keys and other writers restart their sequences. It reads the
// records instead, and caches the counts so that it reads each record only once.
//
// One goroutine at a time can use a Counter, concurrently with the cursor.
type Counter struct {
	cursor    *Cursor
	spanBytes int64 // defaultSpanBytes, unless a test overrides it
	after     int64 // the value of progress.after for which the cached counts are valid
	files     map[sourceKey]*countedFile
}

// countedFile holds the counts for the unread part of one file.
type countedFile struct {
	// src is the counter's own source, so that counting does not affect how cursors detect changes.
	// It borrows the shared source's open file during a count.
	src   source
	spans []span // adjacent ranges of the file with their counts, in file order
}

// span is a range of a file, and the number of matching records in it.
type span struct {
	from, to int64
	records  int
}

// Counter returns a new counter for the cursor.
func (c *Cursor) Counter() *Counter {
	return &Counter{cursor: c, spanBytes: defaultSpanBytes, files: make(map[sourceKey]*countedFile)}
}

// Unread returns the number of records between the cursor and the end of the stream. That is 0 for
// a replay that has stopped. If ctx ends first, the next call continues the work.
func (k *Counter) Unread(ctx context.Context) (int, error) {
	c, r := k.cursor, k.cursor.r
	c.progressMu.Lock()
	p := c.progress
	c.progressMu.Unlock()
	if p.atEnd || p.after != k.after {
		k.after = p.after
		clear(k.files)
	}
	if p.atEnd {
		return 0, nil
	}
	s, err := r.openByCreated(p.at.Created)
	if err != nil {
		return 0, err
	}
	// Visit every file each time, because rotation can delete files that were counted.
	total, visited := 0, make(map[sourceKey]*countedFile)
	for off := p.at.Offset; s != nil; off = format.HeaderSize {
		n, next, err := k.countFile(ctx, s, off)
		visited[s.key()] = k.files[s.key()]
		r.release(s)
		if err != nil {
			return 0, err
		}
		total, s = total+n, next
	}
	k.files = visited
	return total, nil
}

// countFile counts the records of s that start at or after off. It also opens the next file, if any.
func (k *Counter) countFile(ctx context.Context, s *source, off int64) (n int, next *source, err error) {
	r := k.cursor.r
	sealed, _, err := r.checkSealed(s, forceRead) // check before counting, so that a rotated file's last records are included
	if err != nil {
		return 0, nil, err
	}
	f := k.files[s.key()]
	if f == nil {
		f = &countedFile{src: source{r: r, header: s.header, rawHeader: s.rawHeader}}
		k.files[s.key()] = f
	}
	f.src.file = s.file
	if err := k.startSpansAt(ctx, f, off); err != nil {
		return 0, nil, err
	}
	if err := k.extendSpans(ctx, f); err != nil {
		return 0, nil, err
	}
	for _, sp := range f.spans {
		n += sp.records
	}
	if sealed {
		next, _, err = r.openSuccessor(s, off) // ignore any problems, because the cursor reports them itself
	}
	return n, next, err
}

// startSpansAt makes the first span of f start at off.
func (k *Counter) startSpansAt(ctx context.Context, f *countedFile, off int64) error {
	i := slices.IndexFunc(f.spans, func(sp span) bool { return sp.from <= off && off <= sp.to })
	if i < 0 {
		f.spans = []span{{from: off, to: off}}
		return nil
	}
	f.spans = f.spans[i:]
	if f.spans[0].from == off {
		return nil
	}
	rest := span{from: off, to: off}
	if _, err := k.extend(ctx, f, &rest, f.spans[0].to); err != nil {
		return err
	}
	if rest.to != f.spans[0].to { // corrupt data moved the span's end, so the later spans are invalid
		f.spans = f.spans[:1]
	}
	f.spans[0] = rest
	return nil
}

// extendSpans counts the records between the last span of f and the end of the file.
func (k *Counter) extendSpans(ctx context.Context, f *countedFile) error {
	for {
		last := &f.spans[len(f.spans)-1]
		if atEOF, err := k.extend(ctx, f, last, last.from+k.spanBytes); atEOF || err != nil {
			return err
		}
		f.spans = append(f.spans, span{from: last.to, to: last.to})
	}
}

// extend adds records to sp until it reaches the offset limit or the end of the file. It bypasses
// the cache, so that it does not evict the chunks that cursors need.
func (k *Counter) extend(ctx context.Context, f *countedFile, sp *span, limit int64) (atEOF bool, err error) {
	for sp.to < limit {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		probed, err := f.src.readChunkAt(sp.to, 0)
		switch {
		case err != nil:
			return false, err
		case probed.kind == foundChange:
			delete(k.files, f.src.key())
			return false, &Problem{Kind: probed.change.kind, Path: f.src.file.Path, Offset: sp.to, Reason: probed.change.reason}
		case probed.chunk == nil:
			return true, nil
		}
		k.addChunk(sp, probed.chunk, limit)
		f.src.r.cache.discard(probed.chunk)
	}
	return false, nil
}

// addChunk adds the records of ch to sp. It stops after the first record that ends at or after limit.
func (k *Counter) addChunk(sp *span, ch *chunk, limit int64) {
	for i := range ch.entries {
		e := &ch.entries[i]
		if e.time > k.after && k.cursor.match.Has(ch.keys[e.key]) {
			sp.records++
		}
		if end := ch.off + int64(e.end); end >= limit {
			sp.to = end
			return
		}
	}
	sp.to = ch.next
}
