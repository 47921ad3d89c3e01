// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
	"github.com/longshore-go/longshore/plugins/file/internal/segment"
)

// anchorSize is the maximum number of bytes in an [anchor]. It covers all the fields
// before a record's payload, even with the longest key, because a rewritten record may
// differ only in its timestamp.
const anchorSize = format.RecordOverhead + format.MaxKey

// source is one open file of a stream, shared by the cursors that read it.
type source struct {
	r         *Reader
	file      *segment.File
	header    format.Header
	rawHeader [format.HeaderSize]byte

	// Guarded by Reader.mu.
	refs int
	// number says which of the stream's files this is, counting from 1 in rotation
	// order. It is updated each time that [Reader.openSource] opens the file.
	number uint64

	// Guarded by cache.mu.
	chunks         []*chunk // sorted by offset
	reads          map[int64]*sharedRead
	size           int64       // file size at the last read
	lastProbe      probeResult // the latest read that returned no chunk, usually because the file ended
	sealed         bool        // the writer has moved on to a newer file, so this one cannot grow
	missing        bool        // true if no file existed at the stream's path at the last check
	nextCheckEpoch uint64      // Reader.checkSealed reuses its result until the watcher reaches this epoch

	mu               sync.Mutex
	anchor           anchor
	partial          partialRecord
	readSizeHalvings int // how many times Reader.chunkSize is halved to get the size of a read
}

// anchor holds the first bytes of the record with the highest offset read so far. If
// the file no longer has these bytes at that offset, it was rewritten.
type anchor struct {
	off  int64
	head []byte
}

// sourceKey identifies a source. It includes the creation time, so a file rewritten in
// place gets a new key.
type sourceKey struct {
	id      segment.ID
	created int64
}

func (s *source) key() sourceKey { return sourceKey{s.file.ID, s.header.Created} }

// newSource wraps an open stream file and reads its header.
func newSource(r *Reader, f *segment.File) (*source, error) {
	s := &source{r: r, file: f, reads: make(map[int64]*sharedRead), sealed: !f.Active, number: f.Number}
	if err := s.readFull(s.rawHeader[:], 0); err != nil {
		return nil, err
	}
	var err error
	if s.header, err = format.ParseHeader(s.rawHeader[:]); err != nil {
		return nil, segment.NewNotStreamError(f.Path, err, true)
	}
	return s, nil
}

// change describes how a file was truncated or rewritten.
type change struct {
	kind   Kind
	reason string
}

// stat returns the file size. It also returns a change if the file was rewritten, which
// it detects by comparing the header and the [anchor] with the file. The cached chunks
// are then invalid.
func (s *source) stat() (int64, *change, error) {
	info, err := s.file.Stat()
	if err != nil {
		return 0, nil, fmt.Errorf("stat %s: %w", s.file.Path, err)
	}
	size := info.Size()
	if size < format.HeaderSize {
		return size, &change{Shrunk, fmt.Sprintf("the file has %d bytes now, less than a header", size)}, nil
	}
	var raw [format.HeaderSize]byte
	if err := s.readFull(raw[:], 0); err != nil {
		return 0, nil, err
	}
	if raw != s.rawHeader {
		return size, &change{Replaced, "the file was rewritten: it has another header"}, nil
	}
	s.mu.Lock()
	var anchorBuf [anchorSize]byte
	a := anchor{s.anchor.off, append(anchorBuf[:0], s.anchor.head...)}
	s.mu.Unlock()
	if len(a.head) == 0 || size < a.off+int64(len(a.head)) {
		return size, nil, nil
	}
	var current [anchorSize]byte
	if err := s.readFull(current[:len(a.head)], a.off); err != nil {
		return 0, nil, err
	}
	if !bytes.Equal(current[:len(a.head)], a.head) {
		return size, &change{Replaced, fmt.Sprintf("the file was rewritten: a different record is at offset %d", a.off)}, nil
	}
	return size, nil, nil
}

// readFull fills b from off. Bytes past the end of the file are set to zero, so a
// truncated file does not match its earlier contents.
func (s *source) readFull(b []byte, off int64) error {
	n, err := s.file.ReadAt(b, off)
	clear(b[n:])
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read %s at offset %d: %w", s.file.Path, off, err)
	}
	return nil
}

// updateAnchor makes the last record of c the [anchor], unless the current anchor is
// later in the file.
func (s *source) updateAnchor(c *chunk) {
	if len(c.entries) == 0 {
		return
	}
	e := &c.entries[len(c.entries)-1]
	head := c.buf[e.at:min(e.end, e.at+anchorSize)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if off := c.off + int64(e.at); off > s.anchor.off {
		s.anchor = anchor{off: off, head: append(s.anchor.head[:0], head...)}
	}
}

// partialRecord remembers a large incomplete record at the end of the file. The source
// does not reread the record until the file has grown to rereadAtSize or the record's
// first bytes change.
type partialRecord struct {
	off, rereadAtSize int64
	head              []byte
	problem           *Problem
}

// An incomplete record is remembered once minPartialSize bytes of it exist. Its first
// partialHeadSize bytes are compared to detect changes.
const (
	minPartialSize  = 4 << 10
	partialHeadSize = 512
)

// problemIfStillPartial returns the remembered problem if the record at off is unchanged and
// cannot be complete yet. Otherwise it returns nil.
func (s *source) problemIfStillPartial(off, size int64) *Problem {
	s.mu.Lock()
	p := s.partial
	s.mu.Unlock()
	if p.head == nil || p.off != off || size >= p.rereadAtSize || size-off < int64(len(p.head)) {
		return nil
	}
	var current [partialHeadSize]byte
	if err := s.readFull(current[:], off); err == nil && bytes.Equal(current[:], p.head) {
		return p.problem
	}
	return nil
}

// rememberPartial remembers the incomplete record at off, whose first bytes are buf.
func (s *source) rememberPartial(off, rereadAtSize int64, buf []byte, problem *Problem) {
	if len(buf) < minPartialSize {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.partial = partialRecord{off: off, rereadAtSize: rereadAtSize, head: bytes.Clone(buf[:partialHeadSize]), problem: problem}
}
