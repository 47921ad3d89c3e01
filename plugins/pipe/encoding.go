// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"regexp"

	"golang.org/x/text/encoding/unicode"
)

// contextReader reads an input until a context ends.
type contextReader struct {
	ctx context.Context //nolint:containedctx // io.Reader has no context parameter
	in  input
}

func (r contextReader) Read(p []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	n, err := r.in.Read(r.ctx, p)
	if errors.Is(err, context.Canceled) {
		err = context.Cause(r.ctx)
	}
	return n, err
}

// textReader converts UTF-16 with a byte order mark, as Windows PowerShell writes it,
// to UTF-8. Other input passes through.
type textReader struct {
	raw     io.Reader
	decoded io.Reader // the input as UTF-8; nil before the first read
}

func (t *textReader) Read(p []byte) (n int, err error) {
	if t.decoded == nil {
		if t.decoded, err = detectEncoding(bufio.NewReaderSize(t.raw, readSize)); err != nil {
			return 0, err
		}
	}
	return t.decoded.Read(p)
}

var utf16WithoutBOM = regexp.MustCompile(`^\x00?([\t\r\n -~]\x00){4}`)

func detectEncoding(r *bufio.Reader) (io.Reader, error) {
	first, err := r.Peek(1)
	if err != nil {
		return nil, err
	}
	// A byte order mark of UTF-16 or UTF-32 can start with 0xfe or 0xff, which UTF-8
	// never uses. Wait for a second byte only in that case, so that a very short first
	// line is not delayed.
	if first[0] >= 0xfe {
		if _, err := r.Peek(2); err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
	}
	head, _ := r.Peek(r.Buffered())
	starts := func(mark string) bool { return bytes.HasPrefix(head, []byte(mark)) }
	const fix = "; convert it to UTF-8 with iconv, or set binary_input"
	switch {
	case starts("\xff\xfe\x00\x00"), starts("\x00\x00\xfe\xff"):
		return nil, errors.New("standard input is UTF-32" + fix)
	case starts("\xff\xfe"), starts("\xfe\xff"):
		return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Reader(r), nil
	case utf16WithoutBOM.Match(head):
		return nil, errors.New("standard input looks like UTF-16 without a byte order mark" + fix)
	}
	return r, nil
}

// trimBOMAndCR removes the leading byte order mark and trailing carriage return that
// Windows programs add. It applies to every line, because concatenated files have byte
// order marks in the middle.
func trimBOMAndCR(line []byte) []byte {
	line = bytes.TrimSuffix(bytes.TrimPrefix(line, []byte(byteOrderMark)), []byte("\r"))
	return line[:len(line):len(line)]
}
