// SPDX-License-Identifier: Apache-2.0

package external

import (
	"bytes"
	"fmt"
)

// maxLine limits a line of collector output. The protocol's largest message, 64 MiB,
// takes 86 MiB in base64.
const maxLine = 96 << 20

// LineError describes an invalid line of collector output.
type LineError struct {
	Line int    // line number, starting at 1
	Text string // the start of the line
	Err  error
}

// maxExcerpt is how many bytes of an invalid line an error shows.
const maxExcerpt = 80

// Error names the line, shows its beginning, and says what to do.
func (e *LineError) Error() string {
	return fmt.Sprintf("line %d of its output, %q: %v", e.Line, e.Text, e.Err)
}

// Unwrap returns the cause.
func (e *LineError) Unwrap() error { return e.Err }

// lineWriter splits its input into lines and passes each to onLine. It stops at the
// first error, which it passes to onError and returns from Write as a *LineError.
type lineWriter struct {
	max     int
	onLine  func(finishLine []byte) error
	onError func(error)

	lineCount int
	partial   []byte // the start of an unfinished line
	err       error
}

// Write implements io.Writer.
func (l *lineWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && l.err == nil; {
		i := bytes.IndexByte(rest, '\n')
		end := i
		if i < 0 {
			end = len(rest)
		}
		if len(l.partial)+end > l.max {
			l.fail(append(l.partial, rest[:min(end, maxExcerpt)]...), fmt.Errorf("it is longer than %d bytes; is it a collector?", l.max))
			break
		}
		if i < 0 {
			l.partial = append(l.partial, rest...)
			break
		}
		l.finishLine(rest[:end])
		rest = rest[end+1:]
	}
	if l.err != nil {
		return 0, l.err
	}
	return len(p), nil
}

// finishLine joins lastPart to the buffered start of the line and passes the line to
// onLine. It skips blank lines.
func (l *lineWriter) finishLine(lastPart []byte) {
	text := lastPart
	if len(l.partial) > 0 {
		text = append(l.partial, lastPart...)
		l.partial = nil // release the buffer, which may be large
	}
	l.lineCount++
	text = bytes.TrimSpace(text)
	if len(text) == 0 {
		return
	}
	if err := l.onLine(text); err != nil {
		l.lineCount--
		l.fail(text, err)
	}
}

func (l *lineWriter) fail(text []byte, err error) {
	l.err = &LineError{Line: l.lineCount + 1, Text: string(bytes.ToValidUTF8(text[:min(len(text), maxExcerpt)], nil)), Err: err}
	l.partial = nil
	l.onError(l.err)
}
