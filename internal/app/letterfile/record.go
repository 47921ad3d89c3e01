// SPDX-License-Identifier: Apache-2.0

package letterfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode"

	textunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxRecord is large enough for the largest message and its original, each as both text and base64.
const maxRecord = 512 << 20

var (
	errNotUTF8   = errors.New("the text is not UTF-8: save the file as UTF-8, without compression")
	errArray     = errors.New("found a JSON array: put one object on each line, as jq -c '.[]' does")
	errNotObject = errors.New("expected a JSON object: " + useExport)
	errTooLarge  = fmt.Errorf("the object exceeds %d MiB: %s", maxRecord>>20, useExport)
)

// recordReader splits its input into JSON objects. Each is on one line, or is indented as by jq:
// it then runs from a line "{" to the next line that starts with "}".
//
// It avoids bufio.Scanner, which rescans a long line from its start after each read.
type recordReader struct {
	in   *bufio.Reader
	line int // the number of the line that is read next
}

func newRecordReader(r io.Reader) *recordReader {
	// Windows tools add a byte order mark, and PowerShell converts to UTF-16.
	decoded := transform.NewReader(r, textunicode.BOMOverride(transform.Nop))
	return &recordReader{in: bufio.NewReader(decoded), line: 1}
}

// next returns the next object and its starting line number, or nil at the end.
func (r *recordReader) next() (record []byte, first int, err error) {
	err = r.findObject()
	first = r.line
	if err == nil {
		record, err = r.readObject()
	}
	switch {
	case errors.Is(err, io.EOF):
		err = nil
	case len(record) > maxRecord:
		err = &lineError{first, errTooLarge}
	}
	return record, first, err
}

// findObject advances to the next opening brace. It refuses any other text at its first
// character, because the line may be huge.
func (r *recordReader) findObject() error {
	for {
		c, _, err := r.in.ReadRune()
		switch {
		case err != nil:
			return err
		case c == '{':
			return r.in.UnreadRune()
		case c == '\n':
			r.line++
		case unicode.IsSpace(c), c == '\ufeff': // concatenated files can each start with a byte order mark
		case c == '[':
			return &lineError{r.line, errArray}
		case unicode.IsControl(c) || r.isBinaryAhead():
			return &lineError{r.line, errNotUTF8}
		default:
			return &lineError{r.line, errNotObject}
		}
	}
}

func (r *recordReader) isBinaryAhead() bool {
	ahead, _ := r.in.Peek(r.in.Buffered()) // cannot fail, because the bytes are already buffered
	return bytes.IndexByte(ahead, 0) >= 0
}

// readObject returns the lines of one object. It stops early if they exceed maxRecord.
func (r *recordReader) readObject() ([]byte, error) {
	record, err := r.appendLine(nil)
	isOpen := string(bytes.TrimSpace(record)) == "{"
	for isOpen && err == nil && len(record) <= maxRecord {
		start := len(record)
		record, err = r.appendLine(record)
		isOpen = !bytes.HasPrefix(record[start:], []byte("}"))
	}
	return record, err
}

// appendLine appends the rest of the line to record. It stops early if record exceeds maxRecord.
func (r *recordReader) appendLine(record []byte) ([]byte, error) {
	for len(record) <= maxRecord {
		part, err := r.in.ReadSlice('\n')
		record = append(record, part...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			r.line++
			return record, err
		}
	}
	return record, nil
}
