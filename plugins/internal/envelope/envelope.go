// SPDX-License-Identifier: Apache-2.0

// Package envelope carries headers inside a payload, for transports that have no
// headers (stream files and pipes). A message that needs no envelope is left unchanged,
// so that other tools can read it. [Append] encodes an envelope; [Decode] and [Decoder]
// decode one.
//
// An envelope is "rs1:" or "rs2:" followed by padded standard base64. The base64 holds
// the length of the header block, the header block and the payload. In rs1, the block
// consists of "name: value" lines. rs2 is for headers that cannot be written as lines:
// each name and each value follows its length. All lengths are 32 bits, big endian.
package envelope

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/longshore-go/longshore/core"
)

// The prefixes of the two formats. Both have the same length.
const (
	prefixLines  = "rs1:"
	prefixBinary = "rs2:"
	prefixLen    = len(prefixLines)
)

// MaxHeaders limits the headers in one envelope. A header takes as little as 2 bytes
// encoded but at least 40 decoded, so without a limit one large envelope could exhaust
// memory.
const MaxHeaders = 1 << 16

// lengthSize is the size of a length field, in bytes.
const lengthSize = 4

// Needed reports whether a message needs an envelope: it has headers, or its payload
// starts like an envelope.
func Needed(headers core.Headers, payload []byte) bool {
	return len(headers) > 0 || hasPrefix(payload)
}

// NeededInLine is like Needed, for a message that is written as a line of text. The
// message also needs an envelope if its payload contains a newline, starts or ends with
// whitespace, or is not UTF-8.
func NeededInLine(headers core.Headers, payload []byte) bool {
	return Needed(headers, payload) || bytes.IndexByte(payload, '\n') >= 0 ||
		hasOuterSpace(payload) || !utf8.Valid(payload)
}

// Len returns the number of bytes that Append appends.
func Len(headers core.Headers, payload []byte) int {
	return prefixLen + encodedLen(rawLen(headers, payload, allSafeAsLines(headers)))
}

// rawLen returns the size of an envelope's content before base64 encoding.
func rawLen(headers core.Headers, payload []byte, inLines bool) int {
	n := lengthSize + len(payload)
	for i := range headers {
		n += len(headers[i].Name) + len(headers[i].Value)
		if inLines {
			n += len(": \n")
		} else {
			n += 2 * lengthSize
		}
	}
	return n
}

// Append appends the envelope of a message to dst.
func Append(dst []byte, headers core.Headers, payload []byte) []byte {
	inLines := allSafeAsLines(headers)
	n := rawLen(headers, payload, inLines)
	prefix := prefixBinary
	if inLines {
		prefix = prefixLines
	}
	dst = slices.Grow(dst, prefixLen+encodedLen(n))
	dst = append(dst, prefix...)
	text := dst[len(dst) : len(dst)+encodedLen(n)]
	raw := text[len(text)-n:] // build the raw content at the end of the text buffer, then encode it in place
	b := binary.BigEndian.AppendUint32(raw[:0], uint32(n-lengthSize-len(payload)))
	for i := range headers {
		if inLines {
			b = append(b, headers[i].Name...)
			b = append(b, ": "...)
			b = append(b, headers[i].Value...)
			b = append(b, '\n')
		} else {
			b = binary.BigEndian.AppendUint32(b, uint32(len(headers[i].Name)))
			b = append(b, headers[i].Name...)
			b = binary.BigEndian.AppendUint32(b, uint32(len(headers[i].Value)))
			b = append(b, headers[i].Value...)
		}
	}
	copy(raw[len(b):], payload)
	encode(text, raw)
	return dst[:len(dst)+len(text)]
}

func hasPrefix(payload []byte) bool {
	return bytes.HasPrefix(payload, []byte(prefixLines)) || bytes.HasPrefix(payload, []byte(prefixBinary))
}

// allSafeAsLines reports whether every header can be written as a "name: value" line
// and read back unchanged.
func allSafeAsLines(headers core.Headers) bool {
	for i := range headers {
		name, value := headers[i].Name, headers[i].Value
		if name == "" || strings.IndexByte(name, ':') >= 0 || !isSafeInLine(name) || !isSafeInLine(value) {
			return false
		}
	}
	return true
}

// isSafeInLine reports whether text is read back unchanged as a header line's name or
// value.
func isSafeInLine[T string | []byte](text T) bool {
	if isSimpleASCII(text) {
		return true
	}
	b := []byte(text)
	return utf8.Valid(b) && bytes.IndexByte(b, '\n') < 0 && bytes.IndexByte(b, '\r') < 0 && !hasOuterSpace(b)
}

// isSimpleASCII is the fast path of isSafeInLine. It reports whether text is ASCII
// without control characters or leading or trailing spaces.
func isSimpleASCII[T string | []byte](text T) bool {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c >= utf8.RuneSelf {
			return false
		}
	}
	return len(text) == 0 || text[0] != ' ' && text[len(text)-1] != ' '
}

func hasOuterSpace(b []byte) bool {
	first, _ := utf8.DecodeRune(b)
	last, _ := utf8.DecodeLastRune(b)
	return unicode.IsSpace(first) || unicode.IsSpace(last)
}
