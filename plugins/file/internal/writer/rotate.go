// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// busyRotationDelay is the time between attempts to rotate a file that another program has open.
const busyRotationDelay = 5 * time.Second

// rotationDue reports whether to rotate before writing the next record, given the size
// that the file would have with that record. A file without messages is never rotated.
func (w *Writer) rotationDue(end int64, now time.Time) bool {
	if w.block.off+int64(len(w.block.bytes)) <= initialSize {
		return false
	}
	if w.opts.RotateBytes > 0 && end > w.opts.RotateBytes || end > w.opts.MaxBytes {
		return true
	}
	return w.opts.RotateAge > 0 && now.Sub(time.UnixMilli(w.file.Header.Created)) >= w.opts.RotateAge
}

// rotateUnlessBusy rotates the file. On Windows, a program such as a backup can prevent that while it has the
// file or its key index open. Messages then go to the current file, and fail only if isFull is set.
func (w *Writer) rotateUnlessBusy(now time.Time, isFull bool) error {
	if w.busyErr == nil || now.Sub(w.busyAt).Abs() >= busyRotationDelay {
		w.busyErr = nil
		err := w.rotate(now)
		if !errors.Is(err, osfile.ErrBusy) {
			return err
		}
		w.busyErr, w.busyAt = err, now
		w.opts.Logger.Warn("cannot rotate the stream file until another program closes it", "path", w.path, "err", err)
	}
	if isFull {
		return w.busyErr
	}
	return nil
}

// rotate renames the current file and starts a new one at w.path. The caller must first
// write any records buffered in w.block.
func (w *Writer) rotate(now time.Time) error {
	if err := w.checkUnchanged(now); err != nil {
		return w.stopIfFatal(err)
	}
	if w.size > w.block.off { // remove the end-of-stream record, because the stream continues in the next file
		if err := w.file.Truncate(w.block.off); err != nil {
			return w.newWriteError(err)
		}
		w.size = w.block.off
	}
	if w.syncer != nil {
		if err := w.syncer.flush(); err != nil {
			return w.stopIfFatal(err)
		}
	}
	file, ix, err := w.createNextFile(now)
	if err != nil {
		return w.newWriteError(err)
	}
	// Once the .keys file is written, [Writer.recoverInterrupted] can finish this
	// rotation after a crash.
	n, err := w.writeKeyIndex(ix, file)
	if err == nil {
		err = w.renameFiles(w.file.Number)
	}
	if err != nil {
		err = w.newWriteError(errors.Join(err, file.Close(), removeIfExists(w.path+nextFileSuffix)))
		w.saveKeyIndex() // make the .keys file describe the current file again
		return err
	}
	w.switchFile(file, ix, n)
	w.prune()
	if w.opts.Sync != SyncNone {
		if err := osfile.SyncDir(filepath.Dir(w.path)); err != nil {
			return w.stopIfFatal(&SyncError{Path: w.path, Err: err})
		}
	}
	return nil
}

// createNextFile creates the file that will replace the current one, under the
// temporary .next name and with the same permissions. It also returns the [keyIndex] to
// save for the new file.
func (w *Writer) createNextFile(now time.Time) (*segment.File, *keyIndex, error) {
	h, err := w.nextHeader(now)
	if err != nil {
		return nil, nil, err
	}
	ix := &keyIndex{
		created: h.Created, offset: initialSize,
		prevCreated: w.file.Header.Created, prevSize: w.size,
		keys: w.table.list(),
	}
	prime := key{name: format.PrimeKey}
	for i := range ix.keys {
		ix.keys[i].inActiveFile = false
		if ix.keys[i].name == prime.name {
			prime.sequence = ix.keys[i].sequence
		}
	}
	prime.sequence, prime.time, prime.inActiveFile = prime.sequence+1, now.UnixMilli(), true
	prime.lastChecksum = format.Checksum([]byte(primePayload))
	ix.keys = append(ix.keys, prime) // this overrides any earlier entry for the priming key
	next := w.path + nextFileSuffix
	if _, leftover, err := w.inspectNextFile(); err != nil {
		return nil, nil, err
	} else if leftover { // an earlier failed rotation left the .next file behind
		if err := w.removeNextFile(); err != nil {
			return nil, nil, err
		}
	}
	if err := writeNewFile(next, initialBytes(h, prime.sequence, prime.time), w.file.File, w.opts.Sync != SyncNone); err != nil {
		return nil, nil, err
	}
	file, err := segment.OpenWritable(segment.Segment{Path: next, Active: true})
	if err != nil {
		return nil, nil, errors.Join(err, osfile.Remove(next))
	}
	return file, ix, nil
}

// renameFiles renames the file at w.path to its rotated name, and the temporary .next
// file to w.path. If the second rename fails, it undoes the first.
func (w *Writer) renameFiles(number uint64) error {
	if number > segment.MaxNumber {
		return &ExhaustedError{Path: w.path, What: "the number of its last rotated file"}
	}
	old := segment.RotatedPath(w.path, number)
	if _, err := os.Lstat(old); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(fmt.Errorf("rotate to %s: %w", old, fs.ErrExist), err)
	}
	if err := osfile.Rename(w.path, old); err != nil {
		return err
	}
	if err := osfile.Rename(w.path+nextFileSuffix, w.path); err != nil {
		return errors.Join(err, osfile.Rename(old, w.path))
	}
	return nil
}

// switchFile makes the writer append to the given file, and closes the previous one.
func (w *Writer) switchFile(file *segment.File, ix *keyIndex, indexLen int) {
	old := w.file
	w.rotated = append(w.rotated, segment.Segment{Number: old.Number, Path: segment.RotatedPath(w.path, old.Number)})
	file.Segment = segment.Segment{Number: old.Number + 1, Path: w.path, Active: true}
	w.file, w.fd, w.size = file, file.Fd(), ix.offset
	w.block.interval, w.block.maxMarkers = file.Header.Interval, format.MarkerCapacity(file.Header.Interval)
	w.table.startFile()
	prime := ix.keys[len(ix.keys)-1]
	w.table.restore(prime.name, prime.sequence, prime.time, prime.lastChecksum, true)
	w.initPrimeChecksum()
	w.block.off = ix.offset
	w.beginBlock()
	w.scheduleKeyIndex(indexLen)
	if w.syncer != nil {
		w.syncer.switchFile(file)
	}
	w.opts.Logger.Info("rotated stream file", "path", w.path, "to", w.rotated[len(w.rotated)-1].Path)
	if err := old.Close(); err != nil {
		w.opts.Logger.Warn("failed to close rotated file", "err", err)
	}
	if w.opts.OnWrite != nil {
		w.opts.OnWrite()
	}
}

// prune removes the oldest rotated files beyond Options.Keep.
func (w *Writer) prune() {
	for w.opts.Keep > 0 && len(w.rotated) > w.opts.Keep {
		if err := removeIfExists(w.rotated[0].Path); err != nil {
			w.opts.Logger.Warn("failed to remove old file", "err", err)
			return
		}
		w.opts.Logger.Info("removed old file", "path", w.rotated[0].Path)
		w.rotated = w.rotated[1:]
	}
}

// removeIfExists removes a file, ignoring a missing one.
func removeIfExists(path string) error {
	if err := osfile.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// stopIfFatal stops the writer if err is permanent. It returns err.
func (w *Writer) stopIfFatal(err error) error {
	var external *ExternalChangeError
	var sync *SyncError
	if errors.As(err, &external) || errors.As(err, &sync) {
		w.stopErr = err
	}
	return err
}
