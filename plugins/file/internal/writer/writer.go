// SPDX-License-Identifier: Apache-2.0

// Package writer appends records to a stream file. See package format for the terms.
//
// [Open] locks the path, recovers from a crash and restores the last sequence of each
// key. [Writer.Append] validates each [Entry], takes its sequence from the keyTable and
// encodes it into a block, which is appended in one write. The [Done] callback runs
// after that write or, with [SyncEach], after the syncer has synced it. If a write
// fails, its complete records are confirmed and the rest are truncated and refused.
//
// The writer keeps three files next to the stream: path.lock, path.keys (see keyIndex)
// and, while it creates or rotates a file, path.next.
//
// # Caveats
//
// The durability of confirmed records depends on Options.Sync. The lock is advisory.
// The writer detects another program's writes only at the next batch, and only if they
// changed the file size.
package writer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
	"github.com/longshore-go/longshore/plugins/internal/envelope"
)

const (
	// maxBlockSize is the number of buffered bytes at which the writer writes them to
	// the file. The last record can take the buffer over this size.
	maxBlockSize = 8 << 20
	// maxReusedBuffer is the capacity of the largest buffer kept for the next batch.
	maxReusedBuffer = maxBlockSize
	// pathCheckInterval is the time between checks that the file is still at its path.
	// The file size is checked before every write.
	pathCheckInterval = time.Second
)

// Entry is a message to write. The caller can reuse it after Append returns.
type Entry struct {
	Key     string
	Headers core.Headers
	Payload []byte
}

// Done receives the result for entry i of a batch: the record's sequence, or an error.
// It is called once per entry, by Append or by the sync goroutine, and must not call
// the writer.
type Done = func(i int, sequence uint64, err error)

// Writer appends to one path. Append and Close must not be called concurrently.
type Writer struct {
	opts   Options
	path   string // the stream's absolute path, with symbolic links resolved
	lock   *segment.Lock
	syncer *syncer // syncs the file in the background; nil with SyncNone

	file          *segment.File
	size          int64 // expected file size
	fd            uintptr
	rotated       []segment.Segment
	lastPathCheck time.Time // when the writer last checked that w.path still refers to the open file
	stopErr       error     // permanent error that fails all further appends
	busyErr       error     // why the last rotation was postponed, or nil
	busyAt        time.Time // when that happened

	table          *keyTable
	nextKeyIndexAt int64 // file size at which the .keys file is saved again
	// block buffers the encoded records for the next write. block.off is the offset at
	// which they will be written. If the file ends with an end-of-stream record, that
	// offset is the record's start, so that the write replaces it.
	block       block
	pending     []pendingRecord
	bytesRead   int64 // bytes read by Open
	createdFile bool  // Open has created the file
}

// pendingRecord is a record that is encoded in Writer.block but not yet written.
type pendingRecord struct {
	index    int
	sequence uint64
	end      int // end offset in block.bytes, including a [format.Beacon] that directly follows
}

// Append writes a batch and calls done for each entry. It uses one write, unless the
// batch is large or spans a rotation. An invalid entry fails without affecting the
// others. After a transient error, the next call tries to write again.
func (w *Writer) Append(entries []Entry, done Done) {
	now := w.opts.Now()
	w.beginBlock()
	if w.stopErr == nil && w.syncer != nil {
		w.stopErr = w.syncer.failure()
	}
	for i := range entries {
		e := &entries[i]
		if w.stopErr != nil {
			done(i, 0, w.stopErr)
			continue
		}
		size, needsEnvelope, err := validateAndMeasure(e)
		if err == nil && w.table.sequenceExhausted(e.Key) {
			err = &ExhaustedError{Path: w.path, What: "the last sequence of " + e.Key}
		}
		if err == nil && !w.table.allowsKey(e.Key, w.opts.MaxKeys) {
			err = ErrTooManyKeys
		}
		if err == nil {
			err = w.makeRoom(entries, i, size, now, done)
		}
		if err != nil {
			done(i, 0, err)
			continue
		}
		sequence := w.block.appendRecord(w.table, e.Key, e.Headers, e.Payload, size, needsEnvelope, now.UnixMilli())
		w.pending = append(w.pending, pendingRecord{index: i, sequence: sequence, end: len(w.block.bytes)})
		if len(w.block.bytes) >= maxBlockSize {
			w.flush(entries, now, done)
		}
	}
	w.flush(entries, now, done)
}

func (w *Writer) beginBlock() {
	w.table.begin()
	w.pending = w.pending[:0]
	w.block.reset(w.block.off)
}

// validateAndMeasure validates an entry. It returns the size of the stored payload, and
// whether that payload must be wrapped in an envelope, the encoding that also stores
// headers.
func validateAndMeasure(e *Entry) (size int, needsEnvelope bool, err error) {
	switch {
	case !format.ValidKey(e.Key):
		return 0, false, &KeyError{Key: e.Key, Reason: fmt.Sprintf("a stream key is 1 to %d letters, digits, '.', '_' and '-'", format.MaxKey)}
	case e.Key == format.EndKey || e.Key == format.PrimeKey:
		return 0, false, &KeyError{Key: e.Key, Reason: "reserved by the file format"}
	}
	size = len(e.Payload)
	needsEnvelope = envelope.Needed(e.Headers, e.Payload)
	if needsEnvelope {
		size = envelope.Len(e.Headers, e.Payload)
	}
	if size > format.MaxPayload {
		return 0, false, &SizeError{Key: e.Key, Size: size, Limit: format.MaxPayload}
	}
	return size, needsEnvelope, nil
}

// makeRoom checks that entry i fits in the file, and rotates first if rotation is due.
func (w *Writer) makeRoom(entries []Entry, i, size int, now time.Time, done Done) error {
	e := &entries[i]
	need := w.block.maxSize(w.table, e.Key, format.RecordLen(e.Key, size))
	end := w.block.off + int64(len(w.block.bytes)) + need
	if w.opts.rotates() && w.rotationDue(end, now) {
		w.flush(entries, now, done)
		if w.stopErr != nil {
			return w.stopErr
		}
		if err := w.rotateUnlessBusy(now, end > w.opts.MaxBytes); err != nil {
			return err
		}
		need = w.block.maxSize(w.table, e.Key, format.RecordLen(e.Key, size))
		end = w.block.off + need
	}
	if end <= w.opts.MaxBytes {
		return nil
	}
	err := &LimitError{Path: w.path, Size: end - need, Need: need, Limit: w.opts.MaxBytes}
	if err.FitsEmptyFile() { // a record too large for any file does not stop the writer
		w.flush(entries, now, done)
		if w.stopErr == nil {
			w.stopErr = err
		}
	}
	return err
}

// flush writes the buffered records and reports the result of each.
func (w *Writer) flush(entries []Entry, now time.Time, done Done) {
	if len(w.block.bytes) == 0 {
		return
	}
	n, err := w.write(now)
	if err != nil {
		for _, r := range w.keepWrittenRecords(entries, n, now) {
			done(r.index, 0, err)
		}
	}
	switch {
	case len(w.pending) == 0:
	case w.opts.Sync == SyncEach:
		w.syncer.noteWrite(w.pending, done)
	default:
		for _, r := range w.pending {
			done(r.index, r.sequence, nil)
		}
		if w.syncer != nil {
			w.syncer.noteWrite(nil, nil)
		}
	}
	w.block.off += int64(n)
	w.beginBlock()
	if err == nil && w.keyIndexDue() {
		w.saveKeyIndex()
	}
}

// keepWrittenRecords recovers from a failed write that left n bytes of complete records
// in the file. Readers might have seen those records, so they stay in w.pending to be
// confirmed. It takes back the sequence numbers of the other records, and returns those
// records.
func (w *Writer) keepWrittenRecords(entries []Entry, n int, now time.Time) (refused []pendingRecord) {
	written := 0
	for written < len(w.pending) && w.pending[written].end <= n {
		written++
	}
	w.table.rollback()
	w.block.bytes = w.block.bytes[:0]
	for _, r := range w.pending[:written] {
		e := &entries[r.index]
		size, needsEnvelope, _ := validateAndMeasure(e) // Append has already validated e
		w.block.appendRecord(w.table, e.Key, e.Headers, e.Payload, size, needsEnvelope, now.UnixMilli())
	}
	refused, w.pending = w.pending[written:], w.pending[:written]
	return refused
}

// write appends the buffered records to the file, replacing a final end-of-stream
// record. After a partial write, it truncates the file to the last complete record. n
// is the number of bytes kept.
func (w *Writer) write(now time.Time) (n int, err error) {
	if err := w.checkUnchanged(now); err != nil {
		return 0, w.stopIfFatal(err)
	}
	if w.size > w.block.off { // the file ends with an end-of-stream record, which must be removed first
		if err := w.file.Truncate(w.block.off); err != nil {
			return 0, w.newWriteError(err)
		}
		w.size = w.block.off
	}
	n, err = w.file.Write(w.block.bytes)
	if err != nil {
		completeLen := 0
		for _, r := range w.pending {
			if r.end <= n {
				completeLen = r.end
			}
		}
		w.size += int64(completeLen)
		if n > completeLen {
			if truncErr := w.file.Truncate(w.size); truncErr != nil {
				err = errors.Join(err, truncErr)
				w.stopErr = &BrokenError{Path: w.path, Offset: w.size, Err: err}
				return completeLen, &BrokenError{Path: w.path, Offset: w.size, Unknown: true, Err: err}
			}
		}
		n, err = completeLen, &WriteError{Path: w.path, Offset: w.size, Transient: isOutOfSpace(err), Err: err}
	} else {
		w.size += int64(n)
	}
	if n > 0 && w.opts.OnWrite != nil {
		w.opts.OnWrite()
	}
	return n, err
}

func (w *Writer) newWriteError(err error) error {
	return &WriteError{Path: w.path, Offset: w.block.off, Transient: isOutOfSpace(err) || errors.Is(err, osfile.ErrBusy), Err: err}
}

// Close writes the end-of-stream record if Options.EndMark is set, releases the lock
// and syncs the file. It continues in the background if ctx ends first.
func (w *Writer) Close(ctx context.Context) error {
	if errors.Is(w.stopErr, ErrClosed) {
		return nil
	}
	ended := make(chan error, 1)
	stopErr := w.stopErr
	w.stopErr = ErrClosed
	go func() { ended <- w.close(stopErr) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return fmt.Errorf("close %s: %w", w.path, context.Cause(ctx))
	}
}

func (w *Writer) close(stopErr error) error {
	var limit *LimitError
	healthy := stopErr == nil || errors.As(stopErr, &limit)
	var errs []error
	if healthy {
		if w.needsKeyIndex() {
			w.saveKeyIndex()
		}
		errs = append(errs, w.writeEndMark())
	}
	// Nothing more is written, so unlock before the final sync. The next writer need not wait for a slow disk.
	errs = append(errs, w.lock.Unlock())
	if w.syncer != nil {
		errs = append(errs, w.syncer.stop())
	} else if healthy {
		if err := datasync(w.file.File); err != nil {
			errs = append(errs, &SyncError{Path: w.path, Err: err})
		}
	}
	return errors.Join(append(errs, w.file.Close())...)
}

// writeEndMark appends the record that ends the stream, if Options.EndMark is set and
// the file does not already end with one.
func (w *Writer) writeEndMark() error {
	if !w.opts.EndMark || w.size > w.block.off {
		return nil
	}
	now := w.opts.Now()
	w.beginBlock()
	w.block.appendEndMark(w.table, now.UnixMilli())
	n, err := w.write(now)
	w.block.off += int64(n)
	if err == nil && w.syncer != nil {
		w.syncer.noteWrite(nil, nil)
	}
	return err
}
