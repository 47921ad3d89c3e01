// SPDX-License-Identifier: Apache-2.0

package shell

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// readSize is the capacity of a pipe on Linux.
	readSize = 64 << 10
	// maxLine leaves room for a byte order mark and a line break around the largest payload.
	maxLine = frame.MaxPayload + len("\ufeff\r\n")
)

var (
	errNotText  = errors.New("it is not UTF-8 text: save the input as UTF-8, without compression")
	errLoneCR   = errors.New(`it has a carriage return without a line feed: if that ends a line, convert the input with tr '\r' '\n'`)
	errLongLine = fmt.Errorf("it exceeds %d MiB: split it into several lines", frame.MaxPayload>>20)
)

// Lines reads one payload from each line of a text. The text is UTF-8, or UTF-16 with a byte order mark.
type Lines struct {
	pipe      *io.PipeReader
	text      *bufio.Reader
	line      int  // the number of the last line that was read
	converted bool // the input is UTF-16
}

// NewLines starts to read r. A read of standard input cannot be interrupted, so one may outlast Close.
func NewLines(r io.Reader) *Lines {
	out, in := io.Pipe()
	go func() {
		_, err := io.Copy(in, r)
		in.CloseWithError(err)
	}()
	return &Lines{pipe: out, text: bufio.NewReaderSize(out, readSize)}
}

// Close stops the reading.
func (l *Lines) Close() { l.pipe.CloseWithError(context.Canceled) }

// Next returns the next line that is not blank, without its line break. It implements [Payloads].
func (l *Lines) Next(ctx context.Context) (Payload, error) {
	stop := context.AfterFunc(ctx, l.Close)
	defer stop()
	if l.line == 0 {
		if err := l.chooseEncoding(); err != nil {
			return Payload{}, err
		}
	}
	for {
		l.line++
		data, err := l.read()
		if err == nil {
			err = l.check(data)
		}
		switch {
		case errors.Is(err, io.EOF):
			return Payload{}, err
		case err != nil:
			return Payload{}, fmt.Errorf("stopped at line %d: %w", l.line, err)
		case len(bytes.TrimSpace(data)) > 0:
			return Payload{Data: data, Line: l.line}, nil
		}
	}
}

// chooseEncoding converts the input if it starts like a byte order mark of UTF-16. Other input bypasses
// the library, which would hold back a first line of under three bytes.
func (l *Lines) chooseEncoding() error {
	first, err := l.text.Peek(1)
	if err != nil {
		return err
	}
	l.converted = first[0] == 0xfe || first[0] == 0xff
	if l.converted {
		l.text = bufio.NewReaderSize(transform.NewReader(l.text, unicode.BOMOverride(transform.Nop)), readSize)
	}
	return nil
}

// read returns a copy of the next line. Unlike bufio.Scanner, it never returns a line that an error cut short.
func (l *Lines) read() ([]byte, error) {
	var data []byte
	for {
		part, err := l.text.ReadSlice('\n')
		data = append(data, part...)
		switch {
		case len(data) > maxLine:
			return nil, errLongLine
		case err == nil, errors.Is(err, io.EOF) && len(data) > 0:
			// Files that were concatenated have byte order marks in the middle.
			return bytes.TrimPrefix(bytes.TrimRight(data, "\r\n"), []byte("\ufeff")), nil
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		}
	}
}

func (l *Lines) check(data []byte) error {
	switch {
	case !utf8.Valid(data):
		return errNotText
	case bytes.IndexByte(data, 0) >= 0: // as in UTF-32, or in UTF-16 without a mark
		return errNotText
	case l.converted && bytes.ContainsRune(data, utf8.RuneError): // the library's replacement for invalid UTF-16
		return errNotText
	case bytes.IndexByte(data, '\r') >= 0:
		return errLoneCR
	}
	return nil
}
