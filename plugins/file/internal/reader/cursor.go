// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"context"
	"sync"
	"time"
)

// Cursor returns matching records in file order. A replay cursor stops at the end of
// the stream, and a live cursor waits for new records.
//
// Only one goroutine at a time can call Next or Seek. The methods Place, Read and Close
// are safe to call concurrently with them. Seek and Place block while Next runs, so
// cancel its context first.
type Cursor struct {
	r         *Reader
	match     Match
	replay    bool
	closed    chan struct{}
	closeOnce sync.Once

	progressMu sync.Mutex
	progress   progress // a copy of the position, which a Counter can read while Next runs

	mu               sync.Mutex
	src              *source // the file being read; nil while there is none
	off              int64   // offset in src at which reading continues; never inside a record
	created          int64   // creation time of src, or of the previous file if src is nil
	filter           startFilter
	paused           bool  // true if a replay has reached the end of the stream and waits for Resume or Seek
	reportedEndAt    int64 // offset of the end-of-stream record that was already reported, or -1
	reportedDamageAt int64 // offset of the corrupt data that was already reported, or -1
	tailWait         tailWait
	missingWait      missingWait
	pendingProblems  []*Problem // problems to report in the next batch
	keyMatches       []bool     // scratch space: whether each key of the current chunk matches
	recordBuf        []Record
	problemBuf       []*Problem
	borrowed         []*chunk // chunks that the last batch's payloads refer to
	consumed         []*chunk // chunks that the last batch read to their end
}

// tailWait tracks how long a cursor waits for an incomplete last record to be finished
// before reporting it.
type tailWait struct {
	off, size int64
	deadline  time.Time
}

// missingWait tracks how long a cursor waits for the stream's path to have a file again
// before reporting it as missing.
type missingWait struct {
	deadline time.Time // when to report the missing file
	reported bool
}

// startFilter skips the records before a cursor's start position.
type startFilter struct {
	sequence  uint64 // the lowest sequence to deliver
	time      int64  // if hasTime is set, only records later than this are delivered
	hasTime   bool
	minOffset int64 // the lowest offset to deliver, in the one file that f.created identifies
	created   int64 // creation time of the file that minOffset applies to
}

// passes reports whether a record is at or after the start position. The first such
// record disables the filter.
func (f *startFilter) passes(s *source, off int64, e *entry) bool {
	if *f == (startFilter{}) {
		return true
	}
	if e.sequence < f.sequence || f.hasTime && e.time <= f.time ||
		f.minOffset > 0 && s.header.Created == f.created && off+int64(e.at) < f.minOffset {
		return false
	}
	*f = startFilter{}
	return true
}

// Next blocks until it has records, a problem or the end of the stream to report. It
// returns at most maxRecords records, and stops after the record that reaches maxBytes
// of payload. A limit of 0 means unlimited.
func (c *Cursor) Next(ctx context.Context, maxRecords int, maxBytes int64) (Batch, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.shareProgress(false)
	c.dropLastBatch()
	clear(c.recordBuf) // do not pin the previous batch's payloads
	clear(c.problemBuf)
	b := Batch{Records: c.recordBuf[:0], Problems: c.problemBuf[:0]}
	for b.empty() {
		if err := c.checkOpen(ctx); err != nil {
			return Batch{}, err
		}
		if len(c.pendingProblems) > 0 {
			b.Problems = append(b.Problems, c.pendingProblems...)
			c.pendingProblems = nil
			break
		}
		if err := c.step(ctx, limits{maxRecords, maxBytes}, &b); err != nil {
			return Batch{}, err
		}
	}
	c.extendBatch(ctx, limits{maxRecords, maxBytes}, &b)
	c.recordBuf, c.problemBuf = b.Records, b.Problems
	if c.replay && len(b.Records) > 0 && len(b.Problems) == 0 {
		b.CaughtUp = c.pauseIfCaughtUp(ctx)
	}
	return b, nil
}

// extendBatch adds more records to b, up to the limits, as long as the file is known to
// have more. It does not wait for new records.
func (c *Cursor) extendBatch(ctx context.Context, l limits, b *Batch) {
	for n := len(b.Records); n > 0 && n < l.records && len(b.Problems) == 0 && c.hasMoreData(); n = len(b.Records) {
		rest := limits{l.records - n, l.bytes}
		if l.bytes > 0 {
			for i := range b.Records {
				rest.bytes -= int64(len(b.Records[i].Payload))
			}
			if rest.bytes <= 0 {
				return
			}
		}
		probed, err := c.r.probe(ctx, c.src, c.off, c.r.watcher.epoch())
		if err != nil || probed.chunk == nil {
			return // the next call handles the error or end of file
		}
		c.readChunk(probed.chunk, rest, b)
	}
}

// limits bounds the size of a batch.
type limits struct {
	records int
	bytes   int64
}

// checkOpen returns an error if the cursor is closed or ctx is done.
func (c *Cursor) checkOpen(ctx context.Context) error {
	select {
	case <-c.closed:
		return ErrClosed
	default:
		return ctx.Err()
	}
}

// step does one unit of work for Next. It reads one [chunk], moves to the stream's next
// file or waits for the file to change.
func (c *Cursor) step(ctx context.Context, l limits, b *Batch) error {
	if c.paused {
		return c.waitForClose(ctx)
	}
	epoch := c.r.watcher.epoch()
	if c.src == nil {
		return c.reopen(ctx, epoch, b)
	}
	minEpoch := epoch
	if c.replay {
		minEpoch = forceRead // a replay must see earlier writes even if no notification has arrived
	}
	probed, err := c.r.probe(ctx, c.src, c.off, minEpoch)
	switch {
	case err != nil:
		return err
	case probed.chunk != nil:
		c.readChunk(probed.chunk, l, b)
		return nil
	case probed.kind == foundChange:
		return c.handleChange(&probed, b)
	case probed.sealed:
		return c.nextSegment(ctx, epoch, &probed, b)
	}
	sealed, missing, err := c.r.checkSealed(c.src, minEpoch)
	switch {
	case sealed || err != nil:
		return err // if the file was rotated, the next step rereads it for its last records
	case !missing:
		c.missingWait = missingWait{}
	case !c.replay && !c.missingWait.reported:
		return c.handleMissing(ctx, epoch, b)
	}
	return c.handleEOF(ctx, epoch, &probed, b)
}

// waitAtEnd blocks until the stream's files may have changed since epoch.
func (c *Cursor) waitAtEnd(ctx context.Context, epoch uint64) error {
	c.shareProgress(true)
	return c.r.watcher.wait(ctx, c.closed, epoch)
}

// waitForClose blocks until ctx is done or the cursor is closed.
func (c *Cursor) waitForClose(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-c.closed:
		return ErrClosed
	}
}

// Place returns the cursor's position. The next record starts at or after it.
func (c *Cursor) Place() Place {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Place{Created: c.created, Offset: c.off}
}

// Resume lets a replay cursor that has stopped at the end of the stream continue with
// the records appended since.
func (c *Cursor) Resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = false
	c.shareProgress(false)
}

// Close makes a running Next and all later calls return [ErrClosed].
func (c *Cursor) Close() {
	c.closeOnce.Do(func() { close(c.closed) })
	c.mu.Lock()
	defer c.mu.Unlock()
	c.moveTo(nil, c.off)
	// Forget the fully read chunks without evicting them from the cache.
	// [Reader.evictConsumed] assumes that its caller is one of the open cursors, and
	// this cursor no longer is.
	clear(c.consumed)
	c.consumed = c.consumed[:0]
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	if _, ok := c.r.cursors[c]; ok {
		delete(c.r.cursors, c)
		c.r.cursorCount.Add(-1)
	}
}

// moveTo moves the cursor to the offset off in the file s, which must be between two
// records. It takes over the caller's reference to s and releases the previous file.
func (c *Cursor) moveTo(s *source, off int64) {
	old := c.src
	c.src, c.off, c.reportedDamageAt, c.reportedEndAt = s, off, -1, -1
	if s != nil {
		c.created = s.header.Created
	}
	if old != nil {
		c.r.release(old)
	}
}
