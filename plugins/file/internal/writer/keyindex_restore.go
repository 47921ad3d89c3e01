// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/index"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// keyIndexInterval is the number of bytes appended between saves of the [keyIndex]. It
// limits how much [Open] must scan after a crash. [Writer.scheduleKeyIndex] uses a
// longer interval for a large index.
const keyIndexInterval = 64 << 20

// restoreKeys fills w.table with the latest sequence of each key. If the stream has
// only one file and tail lists all its keys, that is enough. Otherwise restoreKeys
// loads the saved [keyIndex] and scans the later records, or scans all records if there
// is no usable index.
func (w *Writer) restoreKeys(ctx context.Context, active *countingReader, tail *index.Tail) error {
	if tail.Complete && len(w.rotated) == 0 {
		w.loadKeysFromTail(tail, true)
		return nil
	}
	ix, fileIndex := w.findKeyIndex(ctx, active)
	if ix == nil {
		w.opts.Logger.Info("no usable key index; scanning all record headers", "path", w.path)
		fileIndex, ix = 0, &keyIndex{offset: format.HeaderSize}
	}
	for _, k := range ix.keys {
		w.table.restore(k.name, k.sequence, k.time, k.lastChecksum, k.inActiveFile && fileIndex == len(w.rotated))
	}
	from := ix.offset
	for _, r := range w.rotated[min(fileIndex, len(w.rotated)):] {
		if err := w.loadKeysFromRotated(ctx, r, from); err != nil {
			return err
		}
		from = format.HeaderSize
	}
	if tail.Complete {
		w.loadKeysFromTail(tail, true)
	} else if err := w.loadKeysFromHeads(active, w.block.off, w.file.Header, from, tail, true); err != nil {
		return err
	}
	if ix.created == w.file.Header.Created {
		w.nextKeyIndexAt = ix.offset + keyIndexInterval
	}
	return nil
}

// findKeyIndex loads the saved [keyIndex] and finds the file that it describes. The
// second result is that file's position in w.rotated, or len(w.rotated) for the file
// being written. It returns nil if the index matches no file.
func (w *Writer) findKeyIndex(ctx context.Context, active *countingReader) (*keyIndex, int) {
	ix, err := readKeyIndex(w.path + keyIndexSuffix)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			w.opts.Logger.Warn("ignoring unusable key index", "path", w.path+keyIndexSuffix, "err", err)
		}
		return nil, 0
	}
	if ix.created == w.file.Header.Created {
		if ix.matches(active, w.block.off) {
			return ix, len(w.rotated)
		}
		return nil, 0
	}
	for i, r := range slices.Backward(w.rotated) {
		f, err := segment.Open(r)
		if err != nil {
			continue
		}
		fits := false
		if fi, err := f.Stat(); err == nil && f.Header.Created == ix.created {
			fits = ix.matches(&countingReader{ctx: ctx, src: f, count: &w.bytesRead}, fi.Size())
		}
		_ = f.Close() // ignore a failure to close a file that was only read
		if fits {
			return ix, i
		}
	}
	return nil, 0
}

// matches reports whether f still has the contents that it had when the index was saved.
func (ix *keyIndex) matches(f *countingReader, end int64) bool {
	if ix.offset > end {
		return false
	}
	sum, err := digest(f, ix.offset)
	return err == nil && sum == ix.digest
}

// loadKeysFromTail adds the keys listed in tail.Keys to w.table.
func (w *Writer) loadKeysFromTail(tail *index.Tail, inActiveFile bool) {
	for name, k := range tail.Keys {
		w.table.restore(name, k.Sequence, k.Time, k.Checksum, inActiveFile)
	}
}

// loadKeysFromRotated adds the keys of a rotated file to w.table. Corrupt data in the
// file is not an error.
func (w *Writer) loadKeysFromRotated(ctx context.Context, s segment.Segment, from int64) error {
	f, err := segment.Open(s)
	if w.skipUnreadable(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it is only read
	fi, err := f.Stat()
	if err != nil {
		return err
	}
	in := &countingReader{ctx: ctx, src: f, count: &w.bytesRead}
	tail, err := index.FindTail(in, fi.Size(), f.Header)
	if err != nil {
		return fmt.Errorf("read the end of %s: %w", s.Path, err)
	}
	if tail.Complete && tail.Damage == nil {
		w.loadKeysFromTail(tail, false)
		return nil
	}
	return w.loadKeysFromHeads(in, fi.Size(), f.Header, from, tail, false)
}

// loadKeysFromHeads adds keys to w.table by scanning the metadata of the records in
// f[from:end]. It also adds the keys in fileTail, the result of [index.FindTail], which
// can include keys of records that the scan skips as corrupt.
func (w *Writer) loadKeysFromHeads(f *countingReader, end int64, h format.Header, from int64, fileTail *index.Tail, inActiveFile bool) error {
	if from < end {
		tail, err := index.ScanHeads(f, end, h, from, nil)
		if err != nil {
			return fmt.Errorf("scan the record headers of %s: %w", w.path, err)
		}
		w.loadKeysFromTail(tail, inActiveFile)
	}
	for name, k := range fileTail.Keys {
		if known := w.table.keys[name]; known == nil || known.sequence < k.Sequence {
			w.table.restore(name, k.Sequence, k.Time, k.Checksum, inActiveFile)
		}
	}
	return nil
}

// needsKeyIndex reports whether the next [Open] will need a saved [keyIndex]. It will
// if it cannot learn every key from the last [format.Beacon] of the current file and
// the records after it.
func (w *Writer) needsKeyIndex() bool {
	if len(w.rotated) > 0 {
		return true
	}
	prime := w.table.keys[format.PrimeKey]
	listed := w.table.activeKeyCount() < w.block.maxMarkers && prime != nil && prime.inActiveFile
	return !listed && w.block.off > int64(w.block.interval)
}

func (w *Writer) keyIndexDue() bool {
	return w.block.off >= w.nextKeyIndexAt && w.needsKeyIndex()
}

// saveKeyIndex saves the key index. It only logs a failure, because the next Open can
// scan the files instead.
func (w *Writer) saveKeyIndex() {
	ix := &keyIndex{created: w.file.Header.Created, offset: w.block.off, keys: w.table.list()}
	n, err := w.writeKeyIndex(ix, w.file)
	w.scheduleKeyIndex(n)
	if err != nil {
		w.opts.Logger.Warn("failed to write key index", "path", w.path+keyIndexSuffix, "err", err)
	}
}

// scheduleKeyIndex sets the file size at which to save the key index again. n is the
// size of the index just written.
func (w *Writer) scheduleKeyIndex(n int) {
	w.nextKeyIndexAt = w.block.off + max(keyIndexInterval, 16*int64(n))
}

// writeKeyIndex saves ix with the digest of f and returns the encoded size.
func (w *Writer) writeKeyIndex(ix *keyIndex, f *segment.File) (int, error) {
	var err error
	if ix.digest, err = digest(f, ix.offset); err != nil {
		return 0, err
	}
	b := ix.encode()
	return len(b), replaceKeyIndex(w.path+keyIndexSuffix, b, w.opts.Sync != SyncNone)
}
