// SPDX-License-Identifier: Apache-2.0

package command

import "bytes"

// limitedBuffer keeps the first max bytes written to it, and the last line. It discards
// the rest, so that a command never blocks on its output.
type limitedBuffer struct {
	max       int
	kept      []byte
	discarded int    // number of bytes beyond max
	tail      []byte // the last of the discarded bytes
}

// maxLineBytes limits a line of output that an error quotes, so that the error fits in
// a log record or a header.
const maxLineBytes = 256

// Write implements io.Writer. It never fails.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	keep := min(len(p), b.max-len(b.kept))
	b.kept = append(b.kept, p[:keep]...)
	if rest := p[keep:]; len(rest) > 0 {
		b.discarded += len(rest)
		b.tail = append(b.tail, rest[max(0, len(rest)-2*maxLineBytes):]...)
		b.tail = b.tail[max(0, len(b.tail)-2*maxLineBytes):]
	}
	return len(p), nil
}

// lastLine returns at most the last maxLineBytes bytes of the last non-blank line.
func (b *limitedBuffer) lastLine() string {
	end := b.kept
	if b.discarded > 0 {
		end = b.tail
	}
	end = bytes.TrimSpace(end)
	if i := bytes.LastIndexByte(end, '\n'); i >= 0 {
		end = end[i+1:]
	}
	return string(bytes.ToValidUTF8(end[max(0, len(end)-maxLineBytes):], nil))
}

// lineLogger logs a persistent command's standard error as it is written.
type lineLogger struct {
	command *Command
	line    limitedBuffer
	recent  limitedBuffer // remembers the last line for error messages
}

func (l *lineLogger) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		l.line.max = maxLoggedBytes
		_, _ = l.line.Write(part)
		if part[len(part)-1] == '\n' {
			l.flush()
		}
	}
	return l.recent.Write(p)
}

func (l *lineLogger) flush() {
	l.command.logOutput("stderr", &l.line)
	l.line = limitedBuffer{}
}
