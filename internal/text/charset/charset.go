// SPDX-License-Identifier: Apache-2.0

// Package charset converts JSON and text payloads to UTF-8. It reads UTF-8, UTF-16, ISO-8859-1 and
// Windows-1252. Every service links it, so it does not use the tables of golang.org/x/text.
//
// A byte order mark overrides the declared charset. So does valid UTF-8: it is often mislabelled, and
// text in a one-byte charset is rarely valid UTF-8 by accident.
package charset

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// The byte order marks.
var (
	markUTF8    = []byte("\xef\xbb\xbf")
	markUTF16BE = []byte("\xfe\xff")
	markUTF16LE = []byte("\xff\xfe")
	markUTF32BE = []byte("\x00\x00\xfe\xff")
	markUTF32LE = []byte("\xff\xfe\x00\x00")
)

// windows1252 holds the characters of the bytes 0x80 to 0x9f. The five unassigned bytes are NUL.
var windows1252 = []rune("€\x00‚ƒ„…†‡ˆ‰Š‹Œ\x00Ž\x00\x00‘’“”•–—˜™š›œ\x00žŸ")

var errUTF16 = errors.New("the text is not valid UTF-16; have its producer send UTF-8")

// declared returns the charset parameter of a content type in lower case, or "".
func declared(contentType string) string {
	for parameter := range strings.SplitSeq(contentType, ";") {
		if name, value, _ := strings.Cut(parameter, "="); strings.EqualFold(strings.TrimSpace(name), "charset") {
			return strings.ToLower(strings.Trim(value, " \t\"'"))
		}
	}
	return ""
}

func hasMark(data []byte) bool {
	if len(data) == 0 || data[0] != 0 && data[0] < markUTF8[0] { // a quick check for the usual case, in which the first byte cannot start a mark
		return false
	}
	return bytes.HasPrefix(data, markUTF8) || bytes.HasPrefix(data, markUTF16BE) ||
		bytes.HasPrefix(data, markUTF16LE) || bytes.HasPrefix(data, markUTF32BE)
}

// fromMarked converts data that starts with a byte order mark.
func fromMarked(data []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(data, markUTF8):
		return fromUnmarked(data[len(markUTF8):], "")
	case bytes.HasPrefix(data, markUTF32BE), bytes.HasPrefix(data, markUTF32LE):
		return data, unsupported("utf-32")
	case bytes.HasPrefix(data, markUTF16BE):
		return fromUTF16(data[len(markUTF16BE):], binary.BigEndian)
	default:
		return fromUTF16(data[len(markUTF16LE):], binary.LittleEndian)
	}
}

// fromUnmarked converts data that is not in UTF-16. After an error it returns data.
func fromUnmarked(data []byte, charset string) ([]byte, error) {
	if utf8.Valid(data) {
		return data, nil
	}
	switch charset {
	case "iso-8859-1", "iso8859-1", "iso_8859-1", "iso8859_1", "latin1", "latin-1":
		return fromLatin(data, charset, nil)
	case "windows-1252", "cp1252":
		return fromLatin(data, charset, windows1252)
	case "", "utf-8", "utf8", "us-ascii", "ascii":
		return data, errors.New("the text is not valid UTF-8; have its producer send UTF-8, or declare its charset in the content type")
	default:
		return data, unsupported(charset)
	}
}

// fromLatin converts ISO-8859-1. extra, which may be nil, maps the bytes 0x80 to 0x9f. An unmapped byte
// in that range is an error, because it means that the text is in another charset.
func fromLatin(data []byte, charset string, extra []rune) ([]byte, error) {
	text := make([]byte, 0, len(data)+len(data)/4)
	for _, b := range data {
		r := rune(b)
		if b >= 0x80 && b <= 0x9f {
			if extra == nil || extra[b-0x80] == 0 {
				return data, fmt.Errorf("the text has the byte %#x, which is no character in %s; have its producer send UTF-8, or declare the right charset", b, charset)
			}
			r = extra[b-0x80]
		}
		text = utf8.AppendRune(text, r)
	}
	return text, nil
}

func fromUTF16(data []byte, order binary.ByteOrder) ([]byte, error) {
	if len(data)%2 != 0 {
		return data, errUTF16
	}
	text := make([]byte, 0, len(data)/2)
	for i := 0; i < len(data); i += 2 {
		r := rune(order.Uint16(data[i:]))
		if utf16.IsSurrogate(r) {
			i += 2
			if i == len(data) {
				return data, errUTF16
			}
			r = utf16.DecodeRune(r, rune(order.Uint16(data[i:])))
			if r == utf8.RuneError {
				return data, errUTF16
			}
		}
		text = utf8.AppendRune(text, r)
	}
	return text, nil
}

func unsupported(charset string) error {
	return fmt.Errorf("the charset %.40q is not supported; have the producer send UTF-8", charset)
}
