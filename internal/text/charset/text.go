// SPDX-License-Identifier: Apache-2.0

package charset

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// unlikeASCII are the prefixes of the charsets in which a byte below 0x80 need not be an ASCII character.
var unlikeASCII = []string{"utf-16", "utf16", "utf-32", "utf32", "utf-7", "ucs", "unicode", "iso-2022", "hz-", "ibm0", "ibm1", "ibm500"}

// Text returns a text payload as UTF-8 without a byte order mark. The result may share memory with data.
func Text(data []byte, contentType string) ([]byte, error) {
	switch charset := declared(contentType); {
	case hasMark(data):
		return fromMarked(data)
	case charset == "utf-16le":
		return fromUTF16(data, binary.LittleEndian)
	case charset == "utf-16be":
		return fromUTF16(data, binary.BigEndian)
	case charset == "utf-16" && IsUTF16(data):
		return fromUTF16(data, utf16Order(data))
	case charset == "utf-16": // ambiguous: the standard assumes big-endian, and Windows little-endian
		return nil, errors.New("the UTF-16 text has no byte order mark; have its producer declare utf-16le or utf-16be")
	case !ExtendsASCII(contentType):
		return nil, unsupported(charset)
	default:
		return fromUnmarked(data, charset)
	}
}

// CheckUTF8 returns an error unless text is UTF-8, and any reader of contentType will take it as such.
func CheckUTF8(text []byte, contentType string) error {
	if !utf8.Valid(text) {
		return errors.New("the text is not valid UTF-8; convert it, or publish []byte")
	}
	charset := declared(contentType)
	isASCII := !slices.ContainsFunc(text, func(b byte) bool { return b >= utf8.RuneSelf })
	if charset == "" || charset == "utf-8" || charset == "utf8" || isASCII && ExtendsASCII(contentType) {
		return nil
	}
	return fmt.Errorf("the text is in UTF-8, not %.40q; declare charset=utf-8, or publish []byte", charset)
}

// ExtendsASCII reports whether ASCII text is unchanged in the charset of contentType.
func ExtendsASCII(contentType string) bool {
	charset := declared(contentType)
	return !slices.ContainsFunc(unlikeASCII, func(prefix string) bool { return strings.HasPrefix(charset, prefix) })
}
