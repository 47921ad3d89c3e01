// SPDX-License-Identifier: Apache-2.0

package envelope

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
)

// TooManyError reports an envelope with more than MaxHeaders headers.
type TooManyError struct{ Headers int }

// Error implements error.
func (e *TooManyError) Error() string {
	return fmt.Sprintf("envelope with %d headers: the limit is %d", e.Headers, MaxHeaders)
}

// parseHeaders parses the header block of the envelope data. It reports false if the
// block is malformed.
func (d *Decoder) parseHeaders(data, block []byte) (core.Headers, bool, error) {
	if bytes.HasPrefix(data, []byte(prefixBinary)) {
		return d.parseBinary(block)
	}
	headers, err := d.parseLines(block)
	return headers, err == nil, err
}

// parseLines parses the header block of an "rs1:" envelope, which consists of "name:
// value" lines. It skips lines without a colon.
func (d *Decoder) parseLines(block []byte) (core.Headers, error) {
	count := bytes.Count(block, []byte{'\n'})
	if n := len(block); n > 0 && block[n-1] != '\n' {
		count++
	}
	if count > cachedLines {
		count = min(count, bytes.Count(block, []byte{':'}))
	}
	if count > MaxHeaders {
		return nil, &TooManyError{Headers: count}
	}
	headers := d.reserveHeaders(count)
	for len(block) > 0 {
		name, value, known := d.names.cutCached(len(headers), block)
		if known {
			value, block = cutLine(value)
		} else {
			var line []byte
			line, block = cutLine(block)
			before, after, ok := bytes.Cut(line, []byte{':'})
			if !ok {
				continue
			}
			name, value = d.names.remember(len(headers), bytes.TrimSpace(before)), after
		}
		value = trim(value)
		headers = append(headers, core.Header{Name: name, Value: value[:len(value):len(value)]})
	}
	return d.headerSlab.commit(len(headers) + 1)[:len(headers)], nil
}

func cutLine(b []byte) (line, rest []byte) {
	if i := bytes.IndexByte(b, '\n'); i >= 0 {
		return b[:i], b[i+1:]
	}
	return b, nil
}

// trim removes surrounding whitespace. Like parseBinary, it returns an empty slice, not
// nil, for an empty value.
func trim(value []byte) []byte {
	if n := len(value); n > 0 && isVisibleASCII(value[0]) && isVisibleASCII(value[n-1]) {
		return value
	}
	value = bytes.TrimSpace(value)
	if value == nil {
		return []byte{}
	}
	return value
}

func isVisibleASCII(c byte) bool { return ' ' < c && c < utf8.RuneSelf }

// parseBinary parses the header block of an "rs2:" envelope, which consists of
// length-prefixed names and values. It reports false if the block is truncated.
func (d *Decoder) parseBinary(block []byte) (core.Headers, bool, error) {
	count := 0
	for rest := block; len(rest) > 0; count++ {
		for range 2 {
			var ok bool
			if _, rest, ok = cutField(rest); !ok {
				return nil, false, nil
			}
		}
	}
	if count > MaxHeaders {
		return nil, false, &TooManyError{Headers: count}
	}
	headers := d.reserveHeaders(count)
	for len(block) > 0 {
		var name, value []byte
		name, block, _ = cutField(block)
		value, block, _ = cutField(block)
		headers = append(headers, core.Header{Name: d.names.Intern(name), Value: value})
	}
	return d.headerSlab.commit(count + 1)[:count], true, nil
}

// cutField splits a length-prefixed field from the start of b.
func cutField(b []byte) (part, rest []byte, ok bool) {
	if len(b) < lengthSize {
		return nil, nil, false
	}
	n := binary.BigEndian.Uint32(b)
	b = b[lengthSize:]
	if uint64(n) > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}
