// SPDX-License-Identifier: Apache-2.0

package process

import (
	"bytes"
	"errors"
	"io"
	"os"

	"github.com/longshore-go/longshore/internal/base/childproc"
)

// maxLineBytes is the length at which a line is split. For comparison, a handshake with
// a certificate has about 1,500 bytes, and a logged stack trace about 10 KiB.
const maxLineBytes = 1 << 20

// eachLine calls f with each line of r, without the line ending, until r ends or is
// closed. The line is valid only during the call. eachLine never stops early, because
// the plugin would block on a full pipe.
func eachLine(r io.Reader, f func(line []byte)) {
	buf := make([]byte, 0, 4096)
	for {
		if len(buf) == cap(buf) {
			buf = append(buf, 0)[:len(buf)]
		}
		n, err := r.Read(buf[len(buf):cap(buf)])
		from := len(buf)
		buf = buf[:len(buf)+n]
		start := 0
		for {
			i := bytes.IndexByte(buf[max(start, from):], '\n')
			if i < 0 {
				break
			}
			end := max(start, from) + i
			splitLongLine(bytes.TrimSuffix(buf[start:end], []byte{'\r'}), f)
			start = end + 1
		}
		if len(buf)-start >= maxLineBytes {
			f(buf[start : start+maxLineBytes])
			start += maxLineBytes
		}
		if start > 0 {
			buf = buf[:copy(buf, buf[start:])]
		}
		if err != nil {
			if len(buf) > 0 {
				splitLongLine(buf, f)
			}
			return
		}
	}
}

func splitLongLine(line []byte, f func([]byte)) {
	for len(line) > maxLineBytes {
		f(line[:maxLineBytes])
		line = line[maxLineBytes:]
	}
	f(line)
}

// maxPipeBytes is the largest pipe buffer under default system limits.
const maxPipeBytes = 1 << 20

// pipeReader reads a pipe until EOF. After the pipe's read deadline, it returns only
// the data that is already buffered, up to about maxPipeBytes.
type pipeReader struct {
	f       *os.File
	drained int // bytes read after the deadline
}

func (p *pipeReader) Read(b []byte) (int, error) {
	n, err := p.f.Read(b)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return n, err
	}
	n = childproc.ReadBuffered(p.f, b)
	if n == 0 || p.drained >= maxPipeBytes {
		return 0, io.EOF
	}
	p.drained += n
	return n, nil
}

// lineWriter calls onLine for each line written to it. It is not safe for concurrent
// use.
type lineWriter struct {
	onLine  func([]byte)
	partial []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	n := len(p)
	for {
		head, tail, ok := bytes.Cut(p, []byte{'\n'})
		if !ok {
			break
		}
		w.onLine(append(w.partial, head...))
		w.partial, p = w.partial[:0], tail
	}
	w.partial = append(w.partial, p...)
	if len(w.partial) >= maxLineBytes {
		w.onLine(w.partial)
		w.partial = w.partial[:0]
	}
	return n, nil
}

// handshakePipe replaces the plugin's stdout for go-plugin. It yields only the
// handshake line and then EOF, so that other output cannot confuse go-plugin.
type handshakePipe struct {
	r *io.PipeReader
	w *io.PipeWriter
}

func newHandshakePipe() *handshakePipe {
	r, w := io.Pipe()
	return &handshakePipe{r: r, w: w}
}

// send writes the text and closes the pipe. It blocks until the text is read or the
// pipe is closed.
func (p *handshakePipe) send(text []byte) {
	_, err := p.w.Write(text)
	if !errors.Is(err, io.ErrClosedPipe) {
		_ = p.w.Close()
	}
}

func (p *handshakePipe) close() { _ = p.w.Close() }

type emptyReader struct{}

func (emptyReader) Read([]byte) (int, error) { return 0, io.EOF }
func (emptyReader) Close() error             { return nil }
