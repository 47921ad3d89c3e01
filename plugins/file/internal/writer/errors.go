// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// ErrClosed is the error for entries appended after Close.
var ErrClosed = errors.New("the writer is closed")

// ErrTooManyKeys means that a new key would exceed Options.MaxKeys.
var ErrTooManyKeys = errors.New("the stream has reached its limit of distinct keys")

// LimitError reports that a record would make the file exceed Options.MaxBytes. It
// stops the writer, unless the record is too large even for an empty file.
type LimitError struct {
	Path  string
	Size  int64 // current file size
	Need  int64 // bytes that the record would add to the file
	Limit int64
}

// Error implements error.
func (e *LimitError) Error() string {
	return fmt.Sprintf("write %s: a record of %d bytes at offset %d would exceed max_bytes %d", e.Path, e.Need, e.Size, e.Limit)
}

// FitsEmptyFile reports whether a new file would have room for the record.
func (e *LimitError) FitsEmptyFile() bool { return e.Need <= e.Limit-initialSize }

// WriteError reports a failed write that left no part of the record in the file.
type WriteError struct {
	Path      string
	Offset    int64 // where the file ends
	Transient bool  // the disk or quota is full, so a retry can succeed
	Err       error
}

// Error implements error.
func (e *WriteError) Error() string {
	return fmt.Sprintf("write %s at offset %d: %v; the partial write was rolled back", e.Path, e.Offset, stripPath(e.Err))
}

// Unwrap returns the cause.
func (e *WriteError) Unwrap() error { return e.Err }

// SyncError reports a failed sync to disk. It stops the writer, because the kernel may have
// dropped the unwritten pages.
type SyncError struct {
	Path    string
	Unknown bool // the record was written, but might not be on disk
	Err     error
}

// Error implements error.
func (e *SyncError) Error() string {
	return fmt.Sprintf("sync %s: %v: records written since the last sync may be lost; check the disk and restart", e.Path, stripPath(e.Err))
}

// Unwrap returns the cause.
func (e *SyncError) Unwrap() error { return e.Err }

// BrokenError reports that a partial write could not be rolled back. It stops the
// writer. The next writer to open the file truncates the incomplete record.
type BrokenError struct {
	Path   string
	Offset int64 // start of the incomplete record
	// Unknown means that the record was in the failed write and might be stored.
	Unknown bool
	Err     error
}

// Error implements error.
func (e *BrokenError) Error() string {
	return fmt.Sprintf("%s has a torn record at offset %d that could not be truncated: %v; restart the service", e.Path, e.Offset, e.Err)
}

// Unwrap returns the cause.
func (e *BrokenError) Unwrap() error { return e.Err }

// ExternalChangeError reports that another program changed the file despite the lock.
// It stops the writer, which no longer knows the file's length and would write index
// entries ([format.Beacon]) at the wrong offsets.
type ExternalChangeError struct {
	Path   string
	Reason string
}

// Error implements error.
func (e *ExternalChangeError) Error() string {
	return fmt.Sprintf("%s was changed by another writer: %s: a path has one writer", e.Path, e.Reason)
}

// KeyError reports an invalid or reserved key.
type KeyError struct{ Key, Reason string }

// Error implements error.
func (e *KeyError) Error() string { return fmt.Sprintf("key %q: %s", e.Key, e.Reason) }

// SizeError reports a message that is too large for a record.
type SizeError struct {
	Key         string
	Size, Limit int
}

// Error implements error.
func (e *SizeError) Error() string {
	return fmt.Sprintf("a message for %s takes %d bytes, the record limit is %d", e.Key, e.Size, e.Limit)
}

// TornError reports that the file ends with an incomplete (torn) record. [Open] returns
// it instead of truncating the record if Options.RefuseTorn is set.
type TornError struct {
	Path   string
	Offset int64 // start of the incomplete record
	Bytes  int64
}

// Error implements error.
func (e *TornError) Error() string {
	return fmt.Sprintf("%s ends with %d bytes of a torn record at offset %d: set torn_tail to cut, or truncate the file", e.Path, e.Bytes, e.Offset)
}

// DamagedError reports that the end of the file is corrupt. The file is left unchanged.
type DamagedError struct {
	Path string
	Err  *format.DamageError
}

// Error implements error.
func (e *DamagedError) Error() string {
	return fmt.Sprintf("%s cannot be appended to: its end is damaged: %v; move the file away, or truncate it at that offset", e.Path, e.Err)
}

// Unwrap returns the error that describes the corrupt data.
func (e *DamagedError) Unwrap() error { return e.Err }

// NameTakenError reports that an unrelated file has a name that the writer needs.
type NameTakenError = segment.NameTakenError

// ExhaustedError reports that a key's sequence, the number of a rotated file or a
// file's creation time has reached its maximum value.
type ExhaustedError struct {
	Path string
	What string
}

// Error implements error.
func (e *ExhaustedError) Error() string {
	return fmt.Sprintf("%s: %s is the highest possible: use another file", e.Path, e.What)
}

// stripPath unwraps a *fs.PathError, for messages that already include the path.
func stripPath(err error) error {
	if e, ok := err.(*fs.PathError); ok { //nolint:errorlint // unwrapping further would drop context
		return e.Err
	}
	return err
}
