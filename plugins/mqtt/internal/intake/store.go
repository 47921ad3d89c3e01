// SPDX-License-Identifier: Apache-2.0

package intake

import (
	"bufio"
	"cmp"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/longshore-go/longshore/internal/base/osfile"
)

const (
	// A segment is full once it holds minSegment bytes and 1/segmentShare of the store.
	// So the number of files is logarithmic: about 35 for 1 GiB, and 65 for 64 GiB.
	minSegment   = 4 << 20
	segmentShare = 8
	// Compaction starts when the files exceed twice the size of their live blobs by compactSlack bytes.
	// The slack lets a queue that drains in order empty its segments without any copying.
	compactSlack = 2 * minSegment
)

// store keeps blobs in shared temporary files until they are released, in any order.
// The zero value is empty.
//
// Its mutex is held during file I/O, so its callers must not hold Intake.mu.
type store struct {
	mu       sync.Mutex
	segments []*segment
	current  *segment // the segment that new blobs are written to; may be nil
	writer   bufio.Writer
	stuck    bool // compaction failed, and is suspended until a write succeeds or a file is closed
	closed   bool
}

// segment is an unlinked file that is only appended to.
type segment struct {
	file  *os.File
	size  int64
	used  int64   // bytes that belong to live blobs
	blobs []*blob // the live blobs in this segment, in no particular order
}

// blob locates stored bytes. Compaction can move them.
type blob struct {
	segment *segment
	offset  int64
	size    int64
	index   int32        // the position in segment.blobs
	holders atomic.Int32 // a reference count; each holder calls release once
}

// put stores the concatenation of parts. The caller owns one reference to the returned blob.
func (s *store) put(parts ...[]byte) (*blob, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := new(blob)
	if err := s.write(b, parts...); err != nil {
		return nil, err
	}
	s.stuck = false
	b.holders.Store(1)
	return b, nil
}

func (s *store) get(b *blob) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return b.read()
}

// release drops one reference to each blob, and reclaims the space of those that
// have none left. It overwrites the slice.
func (s *store) release(blobs ...*blob) {
	unused := slices.DeleteFunc(blobs, func(b *blob) bool { return b.holders.Add(-1) > 0 })
	if len(unused) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range unused {
		b.detach()
	}
	s.closeEmpty()
	s.compact()
}

// close closes each file as soon as its blobs are released.
func (s *store) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.closeEmpty()
}

// write appends parts to the current segment and points b at them. If it fails, b is
// unchanged.
func (s *store) write(b *blob, parts ...[]byte) error {
	to, err := s.writable()
	if err != nil {
		return err
	}
	var size int64
	s.writer.Reset(io.NewOffsetWriter(to.file, to.size))
	for _, part := range parts {
		_, _ = s.writer.Write(part) // Flush returns the error
		size += int64(len(part))
	}
	if err := s.writer.Flush(); err != nil {
		// Truncate the partial write. If the segment has no blobs, also close its file.
		_ = to.file.Truncate(to.size)
		if len(to.blobs) == 0 {
			s.current = nil
			s.closeEmpty()
		}
		return err
	}
	if b.segment != nil {
		b.detach()
	}
	b.segment, b.offset, b.size = to, to.size, size
	b.index = int32(len(to.blobs))
	to.blobs = append(to.blobs, b)
	to.size += size
	to.used += size
	return nil
}

// writable returns the current segment, after starting a new one if it is full.
func (s *store) writable() (*segment, error) {
	size, _ := s.usage()
	if s.current != nil && s.current.size < max(minSegment, size/segmentShare) {
		return s.current, nil
	}
	f, err := createUnlinked()
	if err != nil {
		return nil, err
	}
	s.current = &segment{file: f}
	s.segments = append(s.segments, s.current)
	return s.current, nil
}

// createUnlinked creates a temporary file that has no name, so that a crash leaves nothing behind.
func createUnlinked() (*os.File, error) { return osfile.CreateUnnamed(os.TempDir(), "longshore-mqtt-") }

func (s *store) usage() (size, used int64) {
	for _, seg := range s.segments {
		size += seg.size
		used += seg.used
	}
	return size, used
}

// closeEmpty closes the segments without blobs. It keeps the current segment if that is small, so that
// a trickle of messages does not create one file per message.
func (s *store) closeEmpty() {
	if c := s.current; s.closed || c != nil && len(c.blobs) == 0 && c.size >= minSegment {
		s.current = nil
	}
	s.segments = slices.DeleteFunc(s.segments, func(seg *segment) bool {
		if len(seg.blobs) > 0 || seg == s.current {
			return false
		}
		_ = seg.file.Close() // the contents are no longer needed
		s.stuck = false
		return true
	})
}

// compact moves the blobs out of the emptiest segments while most of the disk space is unused. Otherwise
// a paused subscription with one message in each file would keep all the files open.
func (s *store) compact() {
	for !s.stuck && !s.closed {
		if size, used := s.usage(); size <= 2*used+compactSlack {
			return
		}
		sparsest := slices.MinFunc(s.segments, func(a, b *segment) int { return cmp.Compare(a.density(), b.density()) })
		s.stuck = s.evacuate(sparsest) != nil
	}
}

// evacuate moves a segment's blobs to the end of the store, and closes it. After an
// error, the remaining blobs stay where they are.
func (s *store) evacuate(from *segment) error {
	if from == s.current {
		s.current = nil
	}
	for len(from.blobs) > 0 {
		b := from.blobs[0]
		data, err := b.read()
		if err != nil {
			return err
		}
		if err := s.write(b, data); err != nil {
			return err
		}
	}
	s.closeEmpty()
	return nil
}

func (seg *segment) density() float64 { return float64(seg.used) / float64(seg.size) }

func (b *blob) read() ([]byte, error) {
	data := make([]byte, b.size)
	_, err := b.segment.file.ReadAt(data, b.offset)
	return data, err
}

// detach removes b from its segment. The segment's last blob moves into b's position.
func (b *blob) detach() {
	seg := b.segment
	last := len(seg.blobs) - 1
	seg.blobs[b.index] = seg.blobs[last]
	seg.blobs[b.index].index = b.index
	seg.blobs = slices.Delete(seg.blobs, last, last+1)
	seg.used -= b.size
}
