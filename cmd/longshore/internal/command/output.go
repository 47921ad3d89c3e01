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

// maxLine limits the length of a last line, so that it fits in a log record or a
// header.
const maxLine = 256

// Write implements io.Writer. It never fails.
func (o *limitedBuffer) Write(p []byte) (int, error) {
	keep := min(len(p), o.max-len(o.kept))
	o.kept = append(o.kept, p[:keep]...)
	if rest := p[keep:]; len(rest) > 0 {
		o.discarded += len(rest)
		o.tail = append(o.tail, rest[max(0, len(rest)-2*maxLine):]...)
		o.tail = o.tail[max(0, len(o.tail)-2*maxLine):]
	}
	return len(p), nil
}

// lastLine returns at most the last maxLine bytes of the last non-blank line.
func (o *limitedBuffer) lastLine() string {
	end := o.kept
	if o.discarded > 0 {
		end = o.tail
	}
	end = bytes.TrimSpace(end)
	if i := bytes.LastIndexByte(end, '\n'); i >= 0 {
		end = end[i+1:]
	}
	return string(bytes.ToValidUTF8(end[max(0, len(end)-maxLine):], nil))
}

// lineLogger logs a persistent command's standard error as it is written.
type lineLogger struct {
	command *Command
	line    limitedBuffer
	all     limitedBuffer // keeps only the last line
}

func (l *lineLogger) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		l.line.max = maxLogged
		_, _ = l.line.Write(part)
		if part[len(part)-1] == '\n' {
			l.flush()
		}
	}
	return l.all.Write(p)
}

func (l *lineLogger) flush() {
	l.command.log("stderr", &l.line)
	l.line = limitedBuffer{}
}
