// SPDX-License-Identifier: Apache-2.0

package index

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/longshore-go/longshore/plugins/file/internal/format"
)

// maxBytesToVerify is the maximum number of payload bytes that findCompleteRecord
// verifies in one call.
const maxBytesToVerify = 1 << 30

// CheckTail classifies the unparsable bytes from off, which is between two records, to
// the end of the file. It returns nil if an interrupted write or a partly overwritten
// record explains them. It returns a *format.DamageError if complete records follow
// off, or if no writer could have produced the bytes.
func CheckTail(src io.ReaderAt, size int64, h format.Header, off int64) (*format.DamageError, error) {
	f := open(src, size, h)
	begin, err := f.skipBeacon(off)
	if err != nil || begin >= size {
		return nil, err
	}
	_, parseErr := f.readRecord(begin, new(format.Record))
	if parseErr == nil {
		return nil, nil
	}
	if !isFormatError(parseErr) {
		return nil, parseErr
	}
	return f.classifyTail(begin, parseErr)
}

// classifyTail implements CheckTail. The bytes at the given offset are those that caused parseErr.
func (f *file) classifyTail(begin int64, parseErr error) (*format.DamageError, error) {
	if remnant, err := f.isRemnant(begin); remnant || err != nil {
		return nil, err
	}
	dataEnd, err := f.trailingZerosStart(begin)
	if err != nil || dataEnd == begin {
		return nil, err
	}
	// A crash can extend a file before its data reaches the disk. An incomplete record
	// followed by zeros then looks corrupt, so parse it again without the zeros.
	size := f.size
	f.size = dataEnd
	_, confirmations, err := f.readWithoutPayload(begin, new(format.Record))
	f.size = size
	if err != nil && !isFormatError(err) {
		return nil, err
	}
	damaged, _ := errors.AsType[*format.DamageError](parseErr)
	if damaged != nil && !errors.As(err, new(*format.ShortError)) {
		return damaged, nil
	}
	if confirmations > 0 {
		return nil, nil // a [format.Beacon] confirms the record's length, so the write was just interrupted
	}
	recordOff, err := f.findCompleteRecord(begin, dataEnd)
	if err != nil || recordOff == 0 {
		return nil, err
	}
	if damaged == nil {
		damaged = &format.DamageError{Offset: begin}
	}
	damaged.Reason = fmt.Sprintf("an incomplete record is followed by a complete one at offset %d", recordOff)
	return damaged, nil
}

var zeros [readAhead]byte

// trailingZerosStart returns the offset at which the file's trailing zeros start. It
// does not look at bytes before the given offset.
func (f *file) trailingZerosStart(begin int64) (int64, error) {
	for end := f.size; end > begin; {
		from := max(begin, end-readAhead)
		b, err := f.peek(from, int(end-from), 0)
		if err != nil {
			return 0, err
		}
		b = b[:end-from]
		if !bytes.Equal(b, zeros[:len(b)]) {
			return from + int64(len(bytes.TrimRight(b, "\x00"))), nil
		}
		end = from
	}
	return begin, nil
}

// findCompleteRecord returns the offset of the first complete record between the two given
// offsets, or 0 if there is none. It ignores a record that starts exactly at the first offset.
// After maxBytesToVerify bytes, it returns the current candidate unverified. The end of the
// file then counts as corrupt and is not truncated.
func (f *file) findCompleteRecord(begin, end int64) (int64, error) {
	region, err := f.peek(begin, int(end-begin), 0)
	if err != nil {
		return 0, err
	}
	region = region[:min(int64(len(region)), end-begin)]
	checked := 0
	for i := 1; i < len(region); i++ {
		payload, ok := f.couldBeCompleteRecord(region[i:], begin+int64(i))
		if !ok {
			continue
		}
		checked += payload
		if checked > maxBytesToVerify {
			return begin + int64(i), nil
		}
		f.parser.Spill = f.parser.Spill[:0]
		if _, err := f.parser.Next(region[i:], begin+int64(i), new(format.Record)); err == nil {
			return begin + int64(i), nil
		}
	}
	return 0, nil
}

// couldBeCompleteRecord is a cheap test of whether b, at the file offset off, could
// start with a complete record. It also returns the payload length, or 0 if a
// [format.Beacon] interrupts the record before its payload.
func (f *file) couldBeCompleteRecord(b []byte, off int64) (payloadLen int, ok bool) {
	k := int(b[0])
	if k == 0 || k > format.MaxKey || len(b) < format.RecordOverhead+k || off%f.interval() == 0 {
		return 0, false
	}
	lengthFieldAt := 1 + k + 8 + 8 + 8
	if int64(lengthFieldAt+4) > f.interval()-off%f.interval() {
		return 0, true
	}
	n := int64(b[lengthFieldAt])<<24 | int64(b[lengthFieldAt+1])<<16 | int64(b[lengthFieldAt+2])<<8 | int64(b[lengthFieldAt+3])
	return int(n), n <= int64(len(b)-lengthFieldAt-4-format.TailLen) && format.ValidKey(b[1:1+k])
}
