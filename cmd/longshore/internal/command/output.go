// SPDX-License-Identifier: Apache-2.0

package command

import (
	"bytes"
	"slices"
	"sync/atomic"
)

// maxTailBytes is how much of the end of an output is remembered. A stack trace must fit, because
// the line that names the error is often at its top.
const maxTailBytes = 64 << 10

// limitedBuffer keeps the first max bytes written to it, and the last ones. It discards
// the rest, so that a command never blocks on its output.
type limitedBuffer struct {
	max    int
	kept   []byte
	excess int    // number of bytes beyond max
	tail   []byte // the last of those bytes
}

// Write implements io.Writer. It never fails.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	keep := min(len(p), b.max-len(b.kept))
	b.kept = append(b.kept, p[:keep]...)
	rest := p[keep:]
	b.excess += len(rest)
	b.tail = lastBytes(append(b.tail, lastBytes(rest, maxTailBytes)...), maxTailBytes)
	return len(p), nil
}

// ends returns the output as its start, a number of omitted bytes, and its last n bytes. If none are
// omitted, it is all in end.
func (b *limitedBuffer) ends(n int) (start []byte, omitted int, end []byte) {
	end = lastBytes(b.tail, n)
	if len(end) == b.excess {
		return nil, 0, slices.Concat(b.kept, end)
	}
	return b.kept, b.excess - len(end), end
}

// end returns the last maxTailBytes of the output.
func (b *limitedBuffer) end() []byte {
	return slices.Concat(lastBytes(b.kept, maxTailBytes-len(b.tail)), b.tail)
}

func lastBytes(b []byte, n int) []byte { return b[max(0, len(b)-n):] }

// lineLogger logs a persistent command's standard error as it is written.
type lineLogger struct {
	command      *Command
	line         limitedBuffer
	recent       limitedBuffer // remembers the end for error messages
	sinceRequest atomic.Int64  // bytes written since the latest request
}

func (l *lineLogger) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		l.line.max = maxLoggedBytes
		_, _ = l.line.Write(part)
		if part[len(part)-1] == '\n' {
			l.flush()
		}
	}
	l.sinceRequest.Add(int64(len(p)))
	return l.recent.Write(p)
}

func (l *lineLogger) flush() {
	l.command.logOutput("stderr", &l.line)
	l.line = limitedBuffer{}
}
