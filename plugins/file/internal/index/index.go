// SPDX-License-Identifier: Apache-2.0

// Package index searches a stream file without reading all of it. [FindTail] finds the
// end of the file and the latest record of each key. [FindSequence] and [FindTime] find
// a record. [CheckTail] tells an interrupted write from corrupt data.
//
// A file has an index entry, a [format.Beacon], at regular intervals. Each search uses
// the beacons to get close, and then scans records from there. See package format for
// the other terms.
//
// Only payloads have a checksum, so this package trusts the other fields if they are
// plausible. It does not read large payloads and cannot detect corruption in them.
package index

import (
	"errors"
	"fmt"
	"io"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

const (
	// readAhead is the read size for sequential scans.
	readAhead = 64 << 10
	// smallReadSize is the read size for a single [format.Beacon], or for the fields
	// before a record's payload.
	smallReadSize = 4 << 10
	// largeRecordLen is the record length above which scans skip the payload.
	largeRecordLen = 256 << 10
)

// file is a buffered view of the first size bytes of a stream file.
type file struct {
	src       io.ReaderAt
	size      int64
	parser    format.Parser
	buf       []byte
	bufOff    int64 // file offset of buf
	bytesRead int64
}

func open(src io.ReaderAt, size int64, h format.Header) *file {
	return &file{src: src, size: size, parser: format.Parser{Interval: h.Interval}}
}

func (f *file) interval() int64 { return int64(f.parser.Interval) }

// peek returns at least need bytes starting at off, or fewer at the end of the file. If
// they are not buffered, it reads at least readSize bytes. The result is valid until
// the next call.
func (f *file) peek(off int64, need, readSize int) ([]byte, error) {
	if off >= f.size {
		return nil, nil
	}
	need = int(min(int64(need), f.size-off))
	if off >= f.bufOff && off+int64(need) <= f.bufOff+int64(len(f.buf)) {
		return f.buf[off-f.bufOff : min(int64(len(f.buf)), f.size-f.bufOff)], nil
	}
	n := int(min(int64(max(need, readSize)), f.size-off))
	if cap(f.buf) < n {
		f.buf = make([]byte, n)
	}
	f.buf, f.bufOff = f.buf[:n], off
	got, err := f.src.ReadAt(f.buf, off)
	f.bytesRead += int64(got)
	if got < n {
		f.buf = f.buf[:0]
		if err == nil || errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return nil, fmt.Errorf("read %d bytes at offset %d: %w", n, off, err)
	}
	return f.buf, nil
}

// parse calls parseFn with the bytes at off. While parseFn returns a *format.ShortError
// and the file is long enough, it retries with more bytes.
func (f *file) parse(off int64, readSize int, parseFn func(b []byte) error) error {
	for need := 1; ; {
		b, err := f.peek(off, need, readSize)
		if err != nil {
			return err
		}
		err = parseFn(b)
		short, ok := errors.AsType[*format.ShortError](err)
		if !ok || int64(short.Need) > f.size-off {
			return err
		}
		need = short.Need
	}
}

// readBeacon decodes the [format.Beacon] at beaconOff and returns its end offset. ok is
// false if the beacon is incomplete or invalid.
func (f *file) readBeacon(beaconOff int64) (b format.Beacon, end int64, ok bool, err error) {
	readSize := smallReadSize
	if f.interval() < readAhead { // beacons are close together, so one larger read also fetches the next ones
		readSize = readAhead
	}
	first, err := f.peek(beaconOff, 1, readSize)
	if err != nil || len(first) == 0 || !format.IsDelimiter(first[0]) {
		return format.Beacon{}, 0, false, err
	}
	err = f.parse(beaconOff, readSize, func(in []byte) error {
		if _, _, err := f.parser.MeasureBeacon(in); err != nil {
			return err
		}
		var n int
		b, n, err = format.ParseBeacon(in)
		end = beaconOff + int64(n)
		return err
	})
	if isFormatError(err) {
		return format.Beacon{}, 0, false, nil
	}
	return b, end, err == nil, err
}

// isFormatError reports whether err describes bad contents, not an I/O failure.
func isFormatError(err error) bool {
	return errors.As(err, new(*format.ShortError)) || errors.As(err, new(*format.BeaconError)) ||
		errors.As(err, new(*format.DamageError))
}
