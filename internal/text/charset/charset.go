// SPDX-License-Identifier: Apache-2.0

// Package charset converts bytes to UTF-8 with golang.org/x/text. It never guesses an encoding: only a
// byte order mark, or else the charset parameter of a content type, selects one.
//
// Charset names mean what they do in a web browser. For example, iso-8859-1 is read as windows-1252,
// and utf-16 without a byte order mark is little-endian.
package charset

import (
	"bytes"
	"errors"
	"fmt"
	"mime"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// utf8Mark is the byte order mark of UTF-8.
const utf8Mark = "\ufeff"

var (
	errUTF32   = errors.New("the text is in UTF-32; convert it to UTF-8")
	errUnknown = errors.New("not supported")
)

// Decode returns a payload as UTF-8 without a byte order mark. Valid UTF-8 is not copied, unless
// contentType declares another charset. contentType may be empty.
//
// Bytes that are invalid in the charset are an error. The library replaces them with U+FFFD, so that
// character is accepted only in UTF-8. The text with those replacements is returned beside the error.
//
// An unknown charset counts as none, because producers spell UTF-8 in many ways. The text must then have
// no zero or escape bytes, with which UTF-16, UTF-32 and ISO 2022 can pass for UTF-8.
func Decode(data []byte, contentType string) ([]byte, error) {
	label := labelOf(contentType)
	if meansUTF8(label) || bytes.HasPrefix(data, []byte(utf8Mark)) {
		if utf8.Valid(data) {
			return bytes.TrimPrefix(data, []byte(utf8Mark)), nil
		}
		label = "utf-8"
	}
	text, err := convert(data, label)
	if !errors.Is(err, errUnknown) {
		return text, err
	}
	text, invalid := Decode(data, "")
	if invalid != nil || bytes.ContainsAny(text, "\x00\x1b") {
		return nil, err
	}
	return text, nil
}

// DecodeMarked removes a byte order mark from data, which may be binary. It converts UTF-16 with a mark
// to UTF-8, and keeps all other bytes. Valid UTF-8 is not copied. After an error it returns data.
func DecodeMarked(data []byte) ([]byte, error) {
	if utf8.Valid(data) {
		return bytes.TrimPrefix(data, []byte(utf8Mark)), nil
	}
	if hasUTF32Mark(data) {
		return data, errUTF32
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	isConverted := !bytes.HasSuffix(data, text)
	if err != nil || isConverted && bytes.ContainsRune(text, utf8.RuneError) {
		return data, errors.New("the text has the byte order mark of UTF-16, but is not valid UTF-16; save it as UTF-8")
	}
	return text, nil
}

// Unmarshal converts a JSON payload with [Decode], and passes it to unmarshal.
func Unmarshal(data []byte, contentType string, v any, unmarshal func([]byte, any) error) error {
	text, err := Decode(data, contentType)
	if err != nil {
		return err
	}
	return unmarshal(text, v)
}

// IsUTF8 reports whether contentType declares UTF-8, ASCII or no charset.
func IsUTF8(contentType string) bool { return meansUTF8(labelOf(contentType)) }

// CheckUTF8 returns an error unless text is UTF-8, and any reader of contentType will take it as such.
func CheckUTF8(text []byte, contentType string) error {
	if !utf8.Valid(text) {
		return errors.New("the text is not valid UTF-8; convert it, or publish []byte")
	}
	label := labelOf(contentType)
	if fitsAllUTF8(label) {
		return nil
	}
	read, err := convert(text, label)
	if err != nil || !bytes.Equal(read, text) {
		return fmt.Errorf("the text is in UTF-8, not %.40q; declare charset=utf-8, or publish []byte", label)
	}
	return nil
}

// ForUTF8 returns contentType without its charset, unless that is UTF-8. Use it for text that is
// now in UTF-8, so that the next reader does not convert it again.
func ForUTF8(contentType string) string {
	if fitsAllUTF8(labelOf(contentType)) {
		return contentType
	}
	mediaType, parameters, _ := mime.ParseMediaType(contentType) // cannot fail, because it has a charset
	delete(parameters, "charset")
	return mime.FormatMediaType(mediaType, parameters)
}

// convert decodes data from the charset of its byte order mark, or else from the one called label.
func convert(data []byte, label string) ([]byte, error) {
	if hasUTF32Mark(data) {
		return nil, errUTF32
	}
	encoding, err := htmlindex.Get(label)
	if err != nil {
		return nil, fmt.Errorf("the charset %.40q is %w; have the producer send UTF-8, and declare charset=utf-8", label, errUnknown)
	}
	text, _, err := transform.Bytes(unicode.BOMOverride(encoding.NewDecoder()), data)
	if err != nil || bytes.ContainsRune(text, utf8.RuneError) {
		return text, fmt.Errorf("the text is not valid %s; have its producer send UTF-8, or declare the right charset in the content type", strings.ToUpper(label))
	}
	return text, nil
}

// labelOf returns the charset parameter of a content type in lower case. It returns "" if there is
// none, or if the content type is malformed.
func labelOf(contentType string) string {
	if !strings.Contains(contentType, ";") { // parsing allocates, and most content types have no parameters
		return ""
	}
	_, parameters, _ := mime.ParseMediaType(contentType)
	return strings.ToLower(parameters["charset"])
}

// fitsAllUTF8 reports whether label is correct for any text in UTF-8.
func fitsAllUTF8(label string) bool { return label == "" || label == "utf-8" || label == "utf8" }

// meansUTF8 reports whether text with label must be valid UTF-8. That includes ASCII, which the library
// would read as windows-1252.
func meansUTF8(label string) bool {
	return fitsAllUTF8(label) || label == "us-ascii" || label == "ascii" || label == "ansi_x3.4-1968"
}

// hasUTF32Mark reports whether data starts with a byte order mark of UTF-32. The library would take the
// little-endian one for that of UTF-16.
func hasUTF32Mark(data []byte) bool {
	return bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff"))
}
