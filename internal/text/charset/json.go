// SPDX-License-Identifier: Apache-2.0

package charset

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"reflect"
	"unicode/utf8"
)

// JSON returns a JSON payload as UTF-8 without a byte order mark. contentType may be empty. The
// result may share memory with data.
//
// On error it returns the unconverted text, parts of which may still be usable. Binary data without a
// charset is returned without an error, so that the JSON parser can reject it or a custom codec can read it.
func JSON(data []byte, contentType string) ([]byte, error) {
	if hasMark(data) {
		return fromMarked(data)
	}
	if order := utf16Order(data); order != nil {
		return fromUTF16(data, order)
	}
	if utf8.Valid(data) {
		return data, nil
	}
	charset := declared(contentType)
	if (charset == "" || charset == "utf-8") && !json.Valid(data) {
		return data, nil
	}
	return fromUnmarked(data, charset)
}

// Unmarshal converts a JSON payload and decodes it with unmarshal into v, a pointer to a zero value.
// Bytes that cannot be converted are an error, unless they are in members that v ignores.
func Unmarshal(data []byte, contentType string, v any, unmarshal func([]byte, any) error) error {
	text, err := JSON(data, contentType)
	if err == nil {
		return unmarshal(text, v)
	}
	t := reflect.TypeOf(v)
	if t == nil || t.Kind() != reflect.Pointer {
		return err
	}
	// Decode twice, replacing the invalid bytes differently. Equal results mean that v does not use them.
	other := reflect.New(t.Elem()).Interface()
	if unmarshal(bytes.ToValidUTF8(text, []byte("?")), other) != nil || unmarshal(invalidAsLatin1(text), v) != nil || !reflect.DeepEqual(v, other) {
		return err
	}
	return nil
}

// IsUTF16 reports whether data starts like JSON in UTF-16 without a byte order mark.
func IsUTF16(data []byte) bool { return utf16Order(data) != nil }

// utf16Order returns the byte order of JSON in UTF-16, or nil. JSON starts with ASCII and contains no
// NUL characters, so the position of the zero bytes gives the order, regardless of the declared charset.
func utf16Order(data []byte) binary.ByteOrder {
	switch {
	case len(data) < 4:
		return nil
	case data[0] == 0 && data[1] != 0 && data[2] == 0 && data[3] != 0:
		return binary.BigEndian
	case data[1] == 0 && data[0] != 0 && data[3] == 0 && data[2] != 0:
		return binary.LittleEndian
	default:
		return nil
	}
}

// invalidAsLatin1 reads each byte that is not UTF-8 as ISO-8859-1, the likeliest meaning.
func invalidAsLatin1(data []byte) (text []byte) {
	for len(data) > 0 {
		r, size := utf8.DecodeRune(data)
		if size == 1 {
			r = rune(data[0])
		}
		text = utf8.AppendRune(text, r)
		data = data[size:]
	}
	return text
}
