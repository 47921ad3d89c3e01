// SPDX-License-Identifier: Apache-2.0

package settingvalue

import (
	"bytes"
	"encoding/binary"
	"errors"
	"unicode/utf16"
)

// DecodeSecret returns the secret in a file's content, without a byte order mark or final blank
// lines. It converts UTF-16, which PowerShell writes, to UTF-8. Other bytes stay as they are,
// because a password may be binary. An error's text, such as "is empty", is meant to follow the file's name.
func DecodeSecret(data []byte) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(data, []byte("\x00\x00\xfe\xff")) {
		return nil, errors.New("is UTF-32 text")
	}
	for _, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		if text, ok := decodeUTF16(data, order); ok {
			data = text
			break
		}
	}
	data = trimBlankLines(bytes.TrimPrefix(data, []byte("\ufeff")))
	if len(data) == 0 {
		return nil, errors.New("is empty")
	}
	return data, nil
}

// trimBlankLines removes the final line break and any blank lines after it. It keeps spaces
// before that line break, because a password may end with them.
func trimBlankLines(data []byte) []byte {
	end := len(bytes.TrimRight(data, " \t\r\n"))
	if i := bytes.IndexAny(data[end:], "\r\n"); i >= 0 {
		return data[:end+i]
	}
	return data
}

// decodeUTF16 converts data if it is UTF-16 text. Random bytes are often valid UTF-16, so the
// text must be all ASCII, or have a byte order mark and some ASCII.
func decodeUTF16(data []byte, order binary.ByteOrder) (text []byte, ok bool) {
	if len(data) < 4 || len(data)%2 != 0 {
		return nil, false
	}
	units := make([]uint16, len(data)/2)
	ascii := 0
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
		if u := units[i]; u >= ' ' && u <= '~' || u == '\t' || u == '\r' || u == '\n' {
			ascii++
		}
	}
	isMarked := units[0] == '\ufeff' && ascii > 0
	if !isMarked && ascii < len(units) {
		return nil, false
	}
	return []byte(string(utf16.Decode(units))), true
}
