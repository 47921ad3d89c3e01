// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/index"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// initialSize is the size of a new file. It has only a header and the priming record,
// the fixed first record that RustStream expects.
const initialSize = format.HeaderSize + format.RecordOverhead + int64(len(format.PrimeKey)+len(primePayload))

// primePayload is the payload of the first record of every file, whose key is
// [format.PrimeKey].
const primePayload = "1"

// Open locks path and prepares it for appending. It creates a missing file and recovers
// from an earlier crash. It does not modify a file that has a corrupt end or another
// format.
//
// Errors include *segment.LockedError, *segment.NotStreamError, *TornError and
// *DamagedError. With Options.Existing, a missing file is fs.ErrNotExist.
func Open(ctx context.Context, path string, o Options) (*Writer, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	resolved, err := segment.Resolve(path)
	if err != nil {
		return nil, err
	}
	lock, err := segment.AcquireLock(resolved, o.Owner)
	if err != nil {
		return nil, err
	}
	w := &Writer{opts: o, path: resolved, lock: lock, table: newTable()}
	if err := w.open(ctx); err != nil {
		if w.file != nil {
			err = errors.Join(err, w.file.Close())
		}
		return nil, errors.Join(err, lock.Unlock())
	}
	switch o.Sync {
	case SyncEach:
		w.syncer = newSyncer(w.path, w.file, 0)
	case SyncInterval:
		w.syncer = newSyncer(w.path, w.file, o.SyncEvery)
	}
	return w, nil
}

func (w *Writer) open(ctx context.Context) error {
	if err := w.recoverInterrupted(); err != nil {
		return err
	}
	list, err := segment.List(w.path)
	if err != nil {
		return err
	}
	active := segment.Segment{Number: 1, Path: w.path, Active: true}
	if n := len(list); n > 0 && list[n-1].Active {
		active, list = list[n-1], list[:n-1]
	} else if n > 0 {
		active.Number = list[n-1].Number + 1
	}
	w.rotated = list
	w.file, err = w.openActive(active)
	if err != nil {
		return err
	}
	w.fd = w.file.Fd()
	if w.opts.Sync != SyncNone { // a synced record survives a power failure only if the file's directory entry is also synced
		if err := osfile.SyncDir(filepath.Dir(w.path)); err != nil {
			return &SyncError{Path: w.path, Err: err}
		}
	}
	w.block.interval, w.block.maxMarkers = w.file.Header.Interval, format.MarkerCapacity(w.file.Header.Interval)
	return w.prepareForAppend(ctx)
}

// openActive opens the file to append to, creating it if necessary.
func (w *Writer) openActive(s segment.Segment) (*segment.File, error) {
	f, err := segment.OpenWritable(s)
	var notStream *segment.NotStreamError
	switch {
	case err == nil:
		return f, nil
	case errors.Is(err, fs.ErrNotExist) && !w.opts.Existing:
	case errors.As(err, &notStream) && notStream.Short && isEmpty(s.Path):
	default:
		return nil, err
	}
	h, err := w.nextHeader(w.opts.Now())
	if err != nil {
		return nil, err
	}
	if notStream != nil {
		err = w.initEmptyFile(h)
	} else {
		err = w.createActiveFile(h)
	}
	if err != nil {
		return nil, err
	}
	w.createdFile = true
	w.opts.Logger.Info("created stream file", "path", w.path)
	return segment.OpenWritable(s)
}

func isEmpty(path string) bool {
	fi, err := os.Stat(path)
	return err == nil && fi.Size() == 0
}

// nextHeader returns the header for a new file. Its creation time is later than that of
// every earlier file of the stream.
func (w *Writer) nextHeader(now time.Time) (format.Header, error) {
	h := format.Header{Name: filepath.Base(w.path), Created: now.UnixMilli(), Interval: w.opts.Interval}
	prevCreated, known := int64(0), w.file != nil
	if known {
		prevCreated = w.file.Header.Created
	}
	for i := len(w.rotated) - 1; i >= 0 && !known; i-- {
		f, err := segment.Open(w.rotated[i])
		if w.skipUnreadable(err) {
			continue
		}
		if err != nil {
			return h, err
		}
		prevCreated, known = f.Header.Created, true
		if err := f.Close(); err != nil {
			return h, err
		}
	}
	if !known {
		return h, nil
	}
	if prevCreated == math.MaxInt64 {
		return h, &ExhaustedError{Path: w.path, What: "the creation time in its header"}
	}
	h.Created = max(h.Created, prevCreated+1)
	return h, nil
}

// skipUnreadable reports whether err means that a rotated file is not a stream file,
// and logs a warning if so. Such a file does not prevent writing.
func (w *Writer) skipUnreadable(err error) bool {
	if !errors.As(err, new(*segment.NotStreamError)) {
		return false
	}
	w.opts.Logger.Warn("skipping unreadable rotated file", "err", err)
	return true
}

// prepareForAppend finds the offset at which to append, and restores each key's latest
// sequence. If a crash left an incomplete last record, it truncates that.
func (w *Writer) prepareForAppend(ctx context.Context) error {
	fi, err := w.file.Stat()
	if err != nil {
		return fmt.Errorf("open %s: %w", w.path, err)
	}
	w.size = fi.Size()
	in := &countingReader{ctx: ctx, src: w.file, count: &w.bytesRead}
	tail, err := index.FindTail(in, w.size, w.file.Header)
	if err != nil {
		return fmt.Errorf("read the end of %s: %w", w.path, err)
	}
	if tail.Damage != nil {
		return &DamagedError{Path: w.path, Err: tail.Damage}
	}
	w.block.off = tail.End
	validEnd := tail.End
	if tail.EndMark >= 0 {
		validEnd = w.size - tail.TornBytes // keep the end-of-stream record until the next record is written
	}
	if tail.TornBytes > 0 && w.opts.RefuseTorn {
		return &TornError{Path: w.path, Offset: validEnd, Bytes: w.size - validEnd}
	}
	if err := w.restoreKeys(ctx, in, tail); err != nil {
		return err
	}
	if tail.TornBytes > 0 {
		w.opts.Logger.Warn("truncating a torn record at the end of the file",
			"path", w.path, "offset", validEnd, "bytes", w.size-validEnd)
		if err := w.file.Truncate(validEnd); err != nil {
			return fmt.Errorf("truncate the torn end of %s at offset %d: %w", w.path, validEnd, err)
		}
		w.size = validEnd
	}
	if w.createdFile {
		w.initPrimeChecksum()
	}
	return w.writeMissingPrimeOrBeacon()
}

// initPrimeChecksum corrects the state of [format.PrimeKey], the key of the first
// record, in a file that this writer has just created. [keyTable.restore] has set the
// key's runningChecksum as for a reopened file. A new file needs the value that
// appending the record would have produced.
func (w *Writer) initPrimeChecksum() {
	if k := w.table.keys[format.PrimeKey]; k != nil {
		k.runningChecksum = format.UpdateRunning(format.InitialChecksum, k.lastChecksum)
	}
}

// writeMissingPrimeOrBeacon writes what the format requires before the next record. A
// file with only a header needs its fixed first record (see [format.PrimeKey]). A file
// that ends exactly where a [format.Beacon] is due needs that beacon.
func (w *Writer) writeMissingPrimeOrBeacon() error {
	needed := w.block.off == format.HeaderSize || w.block.off%int64(w.block.interval) == 0
	if !needed || w.size > w.block.off {
		return nil
	}
	now := w.opts.Now()
	w.beginBlock()
	if w.block.off == format.HeaderSize {
		w.block.appendRecord(w.table, format.PrimeKey, nil, []byte(primePayload), len(primePayload), false, now.UnixMilli())
	} else {
		w.block.bytes = format.AppendBeacon(w.block.bytes, format.Beacon{Markers: w.table.nextMarkers(w.block.maxMarkers)})
	}
	n, err := w.write(now)
	w.block.off += int64(n)
	return err
}

// countingReader counts the bytes read and fails once its context is done.
type countingReader struct {
	ctx   context.Context //nolint:containedctx // ReadAt has no context parameter
	src   io.ReaderAt
	count *int64
}

func (r *countingReader) ReadAt(b []byte, off int64) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	n, err := r.src.ReadAt(b, off)
	*r.count += int64(n)
	return n, err
}
