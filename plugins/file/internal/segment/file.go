// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/longshore-go/longshore/internal/base/osfile"
	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// ID identifies a file independently of its name.
type ID struct{ Dev, Inode uint64 }

// File is an open stream file with its parsed header.
type File struct {
	*os.File
	Segment
	Header format.Header
	ID     ID
}

// NotStreamError reports that a file is not a readable stream file.
type NotStreamError struct {
	Path   string
	Offset int64
	Reason string
	Short  bool  // the file is shorter than a header, perhaps because it is being created
	Err    error // the error from parsing the header, or nil
}

// NewNotStreamError wraps an error from format.ParseHeader.
func NewNotStreamError(path string, err error, short bool) *NotStreamError {
	e := &NotStreamError{Path: path, Reason: err.Error(), Short: short, Err: err}
	if h, ok := errors.AsType[*format.HeaderError](err); ok {
		e.Offset, e.Reason = int64(h.Offset), h.Reason
	}
	return e
}

// Error implements error.
func (e *NotStreamError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("%s is not a stream file (.ss): %s", e.Path, e.Reason)
	}
	return fmt.Sprintf("%s is not a stream file (.ss): its header, at offset %d: %s", e.Path, e.Offset, e.Reason)
}

// Unwrap returns the header error, if any.
func (e *NotStreamError) Unwrap() error { return e.Err }

// Open opens a stream file for reading and parses its header. It returns a
// *NotStreamError for any other kind of file.
func Open(s Segment) (*File, error) { return openSegment(s, os.O_RDONLY) }

// OpenWritable is like Open but also allows appending. The file must exist.
func OpenWritable(s Segment) (*File, error) { return openSegment(s, appendFlags) }

func openSegment(s Segment, flag int) (*File, error) {
	f, err := open(s.Path, flag)
	if err != nil {
		return nil, err
	}
	h, id, err := readHeaderAndID(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &File{File: f, Segment: s, Header: h, ID: id}, nil
}

func open(path string, flags int) (*os.File, error) {
	f, err := OpenRegular(path, flags)
	if err != nil && !errors.As(err, new(*NotStreamError)) {
		err = fmt.Errorf("open stream file: %w", err)
	}
	return f, err
}

// OpenRegular opens an existing regular file. For any other file type it returns a
// *NotStreamError without opening it, because opening a pipe can block and opening a
// device can have side effects.
func OpenRegular(path string, flags int) (*os.File, error) {
	fi, err := osfile.Stat(path)
	if err != nil {
		return nil, err
	}
	if err := checkRegular(path, fi); err != nil {
		return nil, err
	}
	f, err := osfile.OpenFile(path, flags|nonBlocking, 0)
	if err != nil {
		return nil, err
	}
	if fi, err = f.Stat(); err == nil {
		err = checkRegular(path, fi) // the file could have been replaced since the first check
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func checkRegular(path string, fi os.FileInfo) error {
	switch {
	case fi.Mode().IsRegular():
		return nil
	case fi.IsDir():
		return &NotStreamError{Path: path, Reason: "a directory"}
	default:
		return &NotStreamError{Path: path, Reason: "not a regular file"}
	}
}

func readHeaderAndID(f *os.File) (format.Header, ID, error) {
	id, err := Identify(f)
	if err != nil {
		return format.Header{}, ID{}, err
	}
	var b [format.HeaderSize]byte
	n, err := f.ReadAt(b[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return format.Header{}, ID{}, fmt.Errorf("read the header: %w", err)
	}
	h, err := format.ParseHeader(b[:n])
	if err != nil {
		return format.Header{}, ID{}, NewNotStreamError(f.Name(), err, n < len(b))
	}
	return h, id, nil
}
