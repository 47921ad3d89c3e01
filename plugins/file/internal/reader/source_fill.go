// SPDX-License-Identifier: Apache-2.0

package reader

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// maxBeaconLen is an upper bound on the length of a [format.Beacon], the index entry
// that a file has at regular intervals.
const maxBeaconLen = 72 << 10

// builders pools the scratch space for building chunks.
var builders = sync.Pool{New: func() any { return new(builder) }}

// readChunkAt reads and parses the [chunk] at off, which must be between two records.
// If there is no record at off, the result says what is there instead. A nonzero limit
// is the offset of the next cached chunk, at which this one should end.
func (s *source) readChunkAt(off, limit int64) (probeResult, error) {
	size, fileChange, err := s.stat()
	if err != nil {
		return probeResult{}, err
	}
	result := probeResult{size: size, change: fileChange}
	switch {
	case fileChange != nil:
		result.kind = foundChange
		return result, nil
	case size < off:
		result.kind = foundChange
		result.change = &change{Shrunk, fmt.Sprintf("the file has %d bytes now, fewer than were already read", size)}
		return result, nil
	case size == off:
		result.kind = foundEOF
		return result, nil
	}
	if p := s.problemIfStillPartial(off, size); p != nil {
		result.kind, result.problem = foundPartial, p
		return result, nil
	}
	s.r.reading <- struct{}{}
	defer func() { <-s.r.reading }()
	b := builders.Get().(*builder)
	defer builders.Put(b)
	readLen := min(s.readSize(), size-off)
	if limit > off {
		readLen = min(readLen, limit-off)
	}
	// If a record is longer than readLen, first read only as far as the next
	// [format.Beacon], which states how much of the record is left. A corrupt length
	// field is then detected before it can cause a huge read.
	beacon := format.NextBeaconOffset(off+1, s.header.Interval) + min(int64(s.header.Interval), maxBeaconLen)
	verifyLen := min(size-off, max(int64(s.r.chunkSize), beacon-off))
	for {
		buf, err := s.read(off, readLen)
		if err != nil {
			return probeResult{}, err
		}
		if int64(len(buf)) < readLen {
			// The file shrank during the read. The next call reports that.
			size = off + int64(len(buf))
			result.size = size
			if len(buf) == 0 {
				result.kind = foundEOF
				return result, nil
			}
		}
		b.reset(s.header.Interval)
		stop := b.parse(buf, off, size, s.r.intern)
		s.r.bytesParsed.Add(int64(stop.at))
		s.adjustReadSize(stop.damage == nil)
		if stop.at > 0 {
			used, pinnedBytes := s.r.slab.trim(buf, stop.at)
			result.chunk = b.build(s, off, off+int64(stop.at), used, pinnedBytes)
			if cap(buf) == s.r.chunkSize && cap(buf) > maxSlabAlloc {
				result.chunk.recyclableBuf = buf[:cap(buf)]
			}
			s.setProblemPaths(result.chunk)
			s.updateAnchor(result.chunk)
			return result, nil
		}
		have := int64(len(buf))
		if stop.need > 0 && (b.atEOF(buf, 0, off, size) || int64(len(buf)) == size-off && format.IsEndRemnant(buf)) {
			s.r.slab.trim(buf, 0)
			result.kind = foundEOF
			return result, nil
		}
		if stop.need > 0 {
			need := max(int64(stop.need), have+1)
			switch {
			case have < verifyLen && have < need:
				readLen = min(max(need, int64(s.r.chunkSize)), verifyLen)
			case off+need <= size:
				// The parser's estimate assumes that each [format.Beacon] in the record
				// has the minimum length, so read extra.
				readLen = min(need+int64(s.r.chunkSize), size-off)
			default:
				result.kind, result.problem = foundPartial, s.tornProblem(buf, off, need, size)
				rereadAtSize := off + need
				if beacon > size {
					rereadAtSize = min(rereadAtSize, beacon)
				}
				s.rememberPartial(off, rereadAtSize, buf, result.problem)
				s.r.slab.trim(buf, 0)
				return result, nil
			}
			s.r.slab.trim(buf, 0)
			continue
		}
		err = s.classifyStop(&result, stop, buf, off, size)
		s.r.slab.trim(buf, 0)
		return result, err
	}
}

// minReadSize is the number of bytes to which [source.adjustReadSize] reduces reads
// after finding corrupt data in the file.
const minReadSize = 4 << 10

// readSize returns the number of bytes to read for the next chunk.
func (s *source) readSize() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return int64(s.r.chunkSize) >> s.readSizeHalvings
}

// adjustReadSize drops the read size to the minimum after corrupt data, and doubles it
// after each read without any. Corruption often repeats, and each occurrence wastes the
// rest of a read.
func (s *source) adjustReadSize(clean bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !clean:
		for s.r.chunkSize>>s.readSizeHalvings > minReadSize {
			s.readSizeHalvings++
		}
	case s.readSizeHalvings > 0:
		s.readSizeHalvings--
	}
}

// read reads up to n bytes at off into a buffer that the caller owns.
func (s *source) read(off, n int64) ([]byte, error) {
	buf := s.r.allocBuffer(int(n))
	got, err := s.file.ReadAt(buf, off)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read %s at offset %d: %w", s.file.Path, off, err)
	}
	s.r.bytesRead.Add(int64(got))
	return buf[:got], nil
}

// classifyStop fills in the probe's result when parsing stopped before the first record,
// either at the end-of-stream record or at corrupt data. If the corrupt data can be skipped,
// the result gets a chunk that covers it and has no records.
func (s *source) classifyStop(result *probeResult, stop parseEnd, buf []byte, off, size int64) error {
	if stop.damage == nil {
		result.kind = foundEndMark
		return nil
	}
	p := s.damageProblem(stop.damage)
	next, err := s.resync(stop.damage.Offset, size)
	switch {
	case err != nil:
		return err
	case next > 0:
		p.Skipped = next - p.Offset
		p.Reason += fmt.Sprintf("; reading continues after the beacon before offset %d", next)
		result.chunk = &chunk{src: s, off: off, next: next, damaged: []damagedRange{{problem: p}}}
	case int64(len(buf)) == size-off && format.IsEndRemnant(buf):
		result.kind = foundEOF
	case len(bytes.TrimLeft(buf, "\x00")) == 0:
		result.kind, result.problem = foundPartial, &Problem{Kind: TornTail, Path: s.file.Path, Offset: off, Reason: "zeros where a record would begin"}
	default:
		result.kind, result.problem = foundDamage, p
	}
	return nil
}

// resync finds where reading can continue after the corrupt data at damageOff. It
// returns the offset of the first record after the next readable [format.Beacon], or 0
// if there is none yet.
func (s *source) resync(damageOff, size int64) (int64, error) {
	parser := format.Parser{Interval: s.header.Interval}
	interval := int64(s.header.Interval)
	longest := min(interval, maxBeaconLen)
	var buf []byte // one read can cover several beacons if they are close together
	var from int64
	n := longest // start with a small read, because the first beacon is usually valid
	for beaconOff := format.NextBeaconOffset(damageOff+1, s.header.Interval); beaconOff < size; beaconOff += interval {
		if rest := from + int64(len(buf)) - beaconOff; rest < min(longest, size-beaconOff) {
			var err error
			if buf, err = s.readInto(buf, beaconOff, n); err != nil {
				return 0, err
			}
			from, n = beaconOff, max(longest, min(2*n, resyncReadSize))
		}
		b := buf[beaconOff-from:]
		if len(b) > 0 && !format.IsDelimiter(b[0]) { // not the start of a beacon
			continue
		}
		next, ok, err := parser.BoundaryAfterBeacon(b, beaconOff)
		switch {
		case err == nil && ok && next <= size:
			return next, nil
		case err == nil && ok, errors.Is(err, io.ErrUnexpectedEOF) && beaconOff+int64(len(b)) >= size:
			return 0, nil // the beacon or its record is still being written
		}
	}
	return 0, nil
}

// resyncReadSize is the size to which reads grow while [source.resync] searches for the
// end of corrupt data.
const resyncReadSize = 256 << 10

// readInto reads up to n bytes at off into buf, reallocating it if it is too small.
func (s *source) readInto(buf []byte, off, n int64) ([]byte, error) {
	if int64(cap(buf)) < n {
		buf = make([]byte, n)
	}
	got, err := s.file.ReadAt(buf[:n], off)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("read %s at offset %d: %w", s.file.Path, off, err)
	}
	return buf[:got], nil
}

// damageProblem converts a parser error to a Problem.
func (s *source) damageProblem(d *format.DamageError) *Problem {
	return &Problem{Kind: Damage, Path: s.file.Path, Offset: d.Offset, Key: d.Key, Sequence: d.Sequence, Reason: d.Reason}
}

// setProblemPaths sets the file path in a chunk's problems.
func (s *source) setProblemPaths(c *chunk) {
	for _, f := range c.damaged {
		f.problem.Path = s.file.Path
	}
}

// tornProblem describes an incomplete record, with its key and sequence if known.
func (s *source) tornProblem(buf []byte, off, need, size int64) *Problem {
	p := &Problem{Kind: TornTail, Path: s.file.Path, Offset: off, Reason: fmt.Sprintf("incomplete record: %d of at least %d bytes", size-off, need)}
	if off%int64(s.header.Interval) == 0 {
		return p
	}
	if k := int(buf[0]); len(buf) >= 1+k+16 && int64(1+k+16) <= format.NextBeaconOffset(off, s.header.Interval)-off {
		p.Key, p.Sequence = string(buf[1:1+k]), binary.BigEndian.Uint64(buf[1+k+8:])
	}
	return p
}
