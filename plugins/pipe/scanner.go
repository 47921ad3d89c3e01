// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"bytes"
	"context"
	"errors"
	"io"
)

// readSize is the initial size of the read buffer.
const readSize = 64 << 10

// byteOrderMark is what some programs put before UTF-8 text.
const byteOrderMark = "\xef\xbb\xbf"

// input is the host's standard input.
type input interface {
	Read(ctx context.Context, p []byte) (int, error)
}

// lineScanner splits input into lines. It never overwrites a line that it has returned,
// so callers may keep lines without copying.
type lineScanner struct {
	limit    int // maximum line length
	buf      []byte
	start    int    // offset of the next line
	scanned  int    // offset at which the search for a newline resumes
	number   uint64 // the number of lines returned so far, including oversized ones
	bufInUse bool   // a returned line points into buf
	skipped  int64  // bytes discarded so far from the current line, if it is oversized
	eof      bool
}

// rawLine is an unparsed line and its number, counted from 1. For a line over the
// limit, text is nil and oversize is its length.
type rawLine struct {
	number       uint64
	text         []byte
	oversize     int64
	unterminated bool // the input ended before a newline
}

// next returns the next buffered line, without its newline. It reports false if it
// needs more input or the input has ended.
func (l *lineScanner) next() (rawLine, bool) {
	i := bytes.IndexByte(l.buf[l.scanned:], '\n')
	switch {
	case i >= 0:
		end := l.scanned + i
		return l.cutLine(end, end+1), true
	case l.skipped > 0 && !l.eof, len(l.buf)-l.start > l.limit:
		// Discard an oversized line. Only its length is reported.
		l.skipped += int64(len(l.buf) - l.start)
		l.buf, l.start, l.scanned, l.bufInUse = nil, 0, 0, false
		return rawLine{}, false
	case l.eof && (len(l.buf) > l.start || l.skipped > 0):
		return l.cutLine(len(l.buf), len(l.buf)), true
	}
	l.scanned = len(l.buf)
	return rawLine{}, false
}

// cutLine returns the current line, given its end offset and the start offset of the following line.
func (l *lineScanner) cutLine(end, next int) rawLine {
	l.number++
	r := rawLine{number: l.number, text: l.buf[l.start:end:end], unterminated: end == next}
	if l.skipped > 0 || len(r.text) > l.limit {
		r.text, r.oversize = nil, l.skipped+int64(end-l.start)
		l.skipped = 0
	} else {
		l.bufInUse = true
	}
	if l.number == 1 && bytes.HasPrefix(r.text, []byte(byteOrderMark+"[")) {
		// Strip a byte order mark before "[", or the line's key would not be parsed.
		// Before any other text, the mark stays in the payload.
		r.text = r.text[len(byteOrderMark):]
	}
	l.start, l.scanned = next, next
	return r
}

// fill reads more input. At the end of the input it sets l.eof and returns nil.
func (l *lineScanner) fill(in io.Reader) error {
	l.reserve()
	n, err := in.Read(l.buf[len(l.buf):cap(l.buf)])
	l.buf = l.buf[:len(l.buf)+n]
	if errors.Is(err, io.EOF) {
		l.eof = true
		return nil
	}
	return err
}

// discard drops the buffered lines, including a partial one, and returns their number.
// The given reader must already be canceled, so that it returns only data that it has
// buffered.
func (l *lineScanner) discard(in io.Reader) (n int) {
	for {
		switch _, ok := l.next(); {
		case ok:
			n++
		case l.eof:
			return n
		case l.fill(in) != nil:
			l.eof = true
		}
	}
}

// reserve makes room in the buffer for the next read.
func (l *lineScanner) reserve() {
	const minFree = readSize / 4
	if cap(l.buf)-len(l.buf) >= minFree {
		return
	}
	kept := l.buf[l.start:]
	if !l.bufInUse && l.start > 0 && cap(l.buf)-len(kept) >= minFree {
		l.buf = append(l.buf[:0], kept...)
	} else {
		size := readSize
		for size < 2*len(kept) || size-len(kept) < minFree {
			size *= 2
		}
		l.buf = append(make([]byte, 0, min(size, max(l.limit+readSize, readSize))), kept...)
		l.bufInUse = false
	}
	l.scanned -= l.start
	l.start = 0
}
