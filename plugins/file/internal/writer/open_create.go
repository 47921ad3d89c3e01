// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/internal/base/syserr"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// nextFileSuffix is appended to a path to name the temporary file that will replace it.
const nextFileSuffix = ".next"

// magic is the prefix of every stream file.
var magic = format.Header{}.Append(nil)[:3]

// initialBytes returns the contents of a new file: the header and the fixed first
// record, whose key is [format.PrimeKey].
func initialBytes(h format.Header, primeSequence uint64, at int64) []byte {
	return format.AppendRecord(h.Append(nil),
		format.Head{Key: format.PrimeKey, Sequence: primeSequence, Time: at}, []byte(primePayload))
}

// createActiveFile atomically creates the stream file at w.path. If the file system has
// hard links, it never replaces an existing file.
func (w *Writer) createActiveFile(h format.Header) error {
	next := w.path + nextFileSuffix
	if err := writeNewFile(next, initialBytes(h, 1, w.opts.Now().UnixMilli()), nil, w.opts.Sync != SyncNone); err != nil {
		return fmt.Errorf("create %s: %w", w.path, err)
	}
	err := os.Link(next, w.path)
	if syserr.Is(err, syscall.EPERM, syscall.ENOTSUP, syscall.ENOSYS) {
		// The file system does not support hard links.
		err = osfile.Rename(next, w.path)
	} else {
		err = errors.Join(err, osfile.Remove(next))
	}
	if err == nil && w.opts.Sync != SyncNone {
		err = osfile.SyncDir(filepath.Dir(w.path))
	}
	if err != nil {
		return fmt.Errorf("create %s: %w", w.path, err)
	}
	return nil
}

// initEmptyFile writes the [initialBytes] of a stream file to an existing empty file.
func (w *Writer) initEmptyFile(h format.Header) error {
	path := w.path
	f, err := osfile.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return fmt.Errorf("begin %s: %w", path, err)
	}
	if _, err = f.Write(initialBytes(h, 1, w.opts.Now().UnixMilli())); err != nil {
		if f.Truncate(0) != nil { // on Windows, f can only append
			err = errors.Join(err, os.Truncate(path, 0))
		}
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("begin %s: %w", path, err)
	}
	return nil
}

// writeNewFile creates a file with contents b, and with the permissions of model unless that
// is nil. It fails if the file exists, and removes the file if writing fails.
func writeNewFile(path string, b []byte, model *os.File, sync bool) (err error) {
	const flags = os.O_WRONLY | os.O_CREATE | os.O_EXCL
	var f *os.File
	if model != nil {
		f, err = osfile.OpenLike(path, flags, model)
	} else {
		f, err = osfile.OpenFile(path, flags, 0o644)
	}
	if errors.Is(err, fs.ErrExist) {
		return &NameTakenError{Path: path}
	}
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil && sync {
		err = datasync(f)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, osfile.Remove(path))
	}
	return nil
}

// recoverInterrupted completes or undoes a file creation or rotation that a crash
// interrupted.
func (w *Writer) recoverInterrupted() error {
	created, complete, err := w.inspectNextFile()
	if err != nil || !complete {
		return err
	}
	active, err := segment.Open(segment.Segment{Path: w.path})
	var notStream *segment.NotStreamError
	switch {
	case errors.Is(err, fs.ErrNotExist):
		w.opts.Logger.Info("completed an interrupted rotation", "path", w.path)
		return osfile.Rename(w.path+nextFileSuffix, w.path)
	case errors.As(err, &notStream):
		return w.removeNextFile()
	case err != nil:
		return err
	}
	fi, err := active.Stat()
	old := active.Header.Created
	if err := errors.Join(err, active.Close()); err != nil {
		return err
	}
	ix, err := readKeyIndex(w.path + keyIndexSuffix)
	if err != nil || ix.created != created || ix.prevCreated != old || ix.prevSize != fi.Size() {
		return w.removeNextFile() // roll back: the file at w.path has changed, or the .keys file is not from this rotation
	}
	list, err := segment.List(w.path)
	if err != nil {
		return err
	}
	w.opts.Logger.Info("completed an interrupted rotation", "path", w.path)
	return w.renameFiles(list[len(list)-1].Number)
}

// inspectNextFile examines the temporary .next file that a crash or a failed rotation
// can leave. It removes the file if it is incomplete.
func (w *Writer) inspectNextFile() (created int64, complete bool, err error) {
	f, err := segment.Open(segment.Segment{Path: w.path + nextFileSuffix})
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return 0, false, nil
	case errors.As(err, new(*segment.NotStreamError)):
		return 0, false, w.removeNextFile()
	case err != nil:
		return 0, false, err
	}
	complete, err = w.checkNextFile(f)
	if err = errors.Join(err, f.Close()); err == nil && !complete {
		err = w.removeNextFile()
	}
	return f.Header.Created, complete, err
}

// checkNextFile reports whether the .next file f is complete. It returns a *NameTakenError
// if f belongs to another stream or contains messages.
func (w *Writer) checkNextFile(f *segment.File) (bool, error) {
	fi, err := f.Stat()
	if err != nil {
		return false, err
	}
	if current, err := segment.IdentifyPath(w.path); err == nil && current == f.ID {
		// A crash interrupted [Writer.createActiveFile] after it linked the .next file
		// to w.path. Only the temporary name still has to be removed.
		return false, osfile.Remove(f.Path)
	}
	named, err := format.ParseHeader(format.Header{Name: filepath.Base(w.path), Interval: format.IntervalUnit}.Append(nil))
	if err == nil && (f.Header.Name != named.Name || fi.Size() > initialSize) {
		err = &NameTakenError{Path: f.Path}
	}
	return fi.Size() == initialSize, err
}

// removeNextFile removes the .next file. If the contents show that no writer created
// the file, it keeps the file and returns a *NameTakenError.
func (w *Writer) removeNextFile() error {
	b, err := readPrefix(w.path+nextFileSuffix, int(initialSize)+1)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	header := len(bytes.TrimRight(b, "\x00")) == 0 || bytes.HasPrefix(b, magic[:min(len(b), len(magic))])
	if !header || len(b) > int(initialSize) {
		return &NameTakenError{Path: w.path + nextFileSuffix}
	}
	w.opts.Logger.Info("removed a partly created file", "path", w.path+nextFileSuffix)
	return osfile.Remove(w.path + nextFileSuffix)
}
