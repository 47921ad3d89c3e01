// SPDX-License-Identifier: Apache-2.0

package index

import (
	"errors"
	"fmt"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// errLargeRecord stops the parsing of a record whose payload should be skipped.
var errLargeRecord = errors.New("large record")

// readRecord decodes the record at off and returns its end offset. It skips a large
// payload. A *format.ShortError means that a plausible record extends past the end of
// the file. With a *format.DamageError that has Resume set, the returned offset is where
// to resume.
func (f *file) readRecord(off int64, rec *format.Record) (end int64, err error) {
	f.parser.Spill = f.parser.Spill[:0]
	err = f.parse(off, readAhead, func(b []byte) error {
		n, err := f.parser.Next(b, off, rec)
		if short, ok := errors.AsType[*format.ShortError](err); ok && short.Need > max(largeRecordLen, len(b)) {
			return errLargeRecord
		}
		if bad, ok := errors.AsType[*format.DamageError](err); ok {
			n = bad.Resume
		}
		end = off + int64(n)
		return err
	})
	if errors.Is(err, errLargeRecord) {
		end, _, err = f.readWithoutPayload(off, rec)
	}
	return end, err
}

// readWithoutPayload reads the record at off, except for its payload. It reads the
// fields before and after the payload, and each [format.Beacon] inside the record.
// The result confirmations is the number of beacons that agree with the record's length.
// Errors are the same as for readRecord.
func (f *file) readWithoutPayload(off int64, rec *format.Record) (end int64, confirmations int, err error) {
	var payload int
	err = f.parse(off, smallReadSize, func(b []byte) (err error) {
		_, payload, err = f.parser.ReadHead(b, off, rec)
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	rec.Key = append([]byte(nil), rec.Key...)
	s := payloadSkipper{f: f, rec: rec, begin: off, off: off, remaining: int64(format.RecordLen(rec.Key, payload))}
	var last [format.TailLen]byte
	err = s.advance(s.remaining-int64(len(last)), nil)
	for i := 0; err == nil && i < len(last); i++ {
		err = s.advance(1, last[i:])
	}
	if err != nil {
		return 0, s.confirmations, err
	}
	var ok bool
	if rec.Checksum, ok = format.ParseTail(last[:]); !ok {
		return 0, s.confirmations, s.damageError(fmt.Sprintf("it closes with %02x", last[len(last)-1]))
	}
	return s.off, s.confirmations, nil
}

// payloadSkipper moves through one record without reading its payload. It stops only to
// check each [format.Beacon] that splits the record.
type payloadSkipper struct {
	f             *file
	rec           *format.Record
	begin         int64
	off           int64 // current file offset
	remaining     int64 // unread bytes of the record
	confirmations int   // number of beacons passed so far that agree with the record's length
}

func (s *payloadSkipper) damageError(reason string) error {
	return &format.DamageError{Offset: s.begin, Key: string(s.rec.Key), Sequence: s.rec.Sequence, Reason: reason}
}

// advance moves forward by n record bytes, skipping beacons. If dst is not empty, it
// stores the last of those bytes in dst[0].
func (s *payloadSkipper) advance(n int64, dst []byte) error {
	for n > 0 {
		if s.off%s.f.interval() == 0 && s.off > s.begin {
			if err := s.skipBeacon(); err != nil {
				return err
			}
		}
		part := min(n, s.f.interval()-s.off%s.f.interval())
		if s.off+part > s.f.size {
			return &format.ShortError{Need: int(s.off + s.remaining - s.begin)}
		}
		s.off, s.remaining, n = s.off+part, s.remaining-part, n-part
	}
	if len(dst) == 0 {
		return nil
	}
	b, err := s.f.peek(s.off-1, 1, smallReadSize)
	if err == nil {
		dst[0] = b[0]
	}
	return err
}

// skipBeacon moves past the [format.Beacon] at the current offset. It fails if the
// beacon disagrees with s.remaining about how much of the record is left.
func (s *payloadSkipper) skipBeacon() error {
	return s.f.parse(s.off, smallReadSize, func(b []byte) error {
		size, left, err := s.f.parser.MeasureBeacon(b)
		if bad, ok := errors.AsType[*format.BeaconError](err); ok {
			return s.damageError(fmt.Sprintf("%v at offset %d, within the record", bad, s.off))
		}
		if err != nil {
			return err
		}
		if int64(left) != s.remaining {
			return s.damageError(fmt.Sprintf("%d bytes of it follow the beacon at offset %d, which says %d", s.remaining, s.off, left))
		}
		s.off += int64(size)
		s.confirmations++
		return nil
	})
}
