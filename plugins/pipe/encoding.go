// SPDX-License-Identifier: Apache-2.0

package pipe

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"regexp"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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
	isUTF16 bool
}

func (t *textReader) Read(p []byte) (int, error) {
	if t.decoded == nil {
		r := bufio.NewReaderSize(t.raw, readSize)
		head, err := peekHead(r)
		if err != nil {
			return 0, err
		}
		if err := checkEncoding(head); err != nil {
			return 0, err
		}
		t.decoded = r
		// Other input bypasses the library, which would copy it, and wait for three bytes
		// before it returned a shorter first line.
		t.isUTF16 = bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff"))
		if t.isUTF16 {
			t.decoded = transform.NewReader(r, unicode.BOMOverride(transform.Nop))
		}
	}
	return t.decoded.Read(p)
}

// isDamaged reports whether line was converted from invalid UTF-16. The library replaces such
// bytes with U+FFFD, and returns no error.
func (t *textReader) isDamaged(line []byte) bool {
	return t.isUTF16 && bytes.ContainsRune(line, utf8.RuneError)
}

// peekHead returns the first bytes of the input, without consuming them.
func peekHead(r *bufio.Reader) ([]byte, error) {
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
	return r.Peek(r.Buffered())
}

var utf16WithoutBOM = regexp.MustCompile(`^\x00?([\t\r\n -~]\x00){4}`)

// checkEncoding refuses input that starts with head if it cannot be split into lines.
func checkEncoding(head []byte) error {
	const fix = "; convert it to UTF-8 with iconv, or set binary_input"
	switch {
	case bytes.HasPrefix(head, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(head, []byte("\x00\x00\xfe\xff")):
		return errors.New("standard input is UTF-32" + fix)
	case utf16WithoutBOM.Match(head):
		return errors.New("standard input looks like UTF-16 without a byte order mark" + fix)
	}
	return nil
}

// trimBOMAndCR removes the leading byte order mark and trailing carriage return that
// Windows programs add. It applies to every line, because concatenated files have byte
// order marks in the middle.
func trimBOMAndCR(line []byte) []byte {
	line = bytes.TrimSuffix(bytes.TrimPrefix(line, []byte(byteOrderMark)), []byte("\r"))
	return line[:len(line):len(line)]
}
