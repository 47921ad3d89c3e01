// SPDX-License-Identifier: Apache-2.0

package search

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"html"
	"mime"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/text/charset"
)

// frameBytes is the length of the zero byte and the schema ID that start a payload from a schema registry.
const frameBytes = 5

// payloadText returns a text payload in UTF-8, and any other payload unchanged. The result binary is true
// if some of the payload is not text, or if its charset is a guess.
func payloadText(m *core.Message) (text []byte, binary bool) {
	data := m.Payload
	if len(data) > frameBytes && data[0] == 0 && json.Valid(data[frameBytes:]) {
		data = data[frameBytes:]
	}
	text, err := charset.Decode(data, likelyContentType(m, data))
	switch {
	case err == nil && isText(text):
		return text, hasBinaryEventData(text)
	case isText(data): // the label is wrong or unknown
		return data, hasBinaryEventData(data)
	case !hasControls(data):
		return fromWindows1252(data), true
	case len(text) > 0 && isText(text): // UTF-16 with invalid bytes
		return text, true
	}
	return data, true
}

// likelyContentType returns the content type in which to read data, the payload of m. It guesses UTF-16
// from the zero bytes of two ASCII characters, because a search should rather find too much than too little.
func likelyContentType(m *core.Message, data []byte) string {
	switch {
	case len(data) < 4:
	case data[0] == 0 && data[1] != 0 && data[2] == 0 && data[3] != 0:
		return "text/plain; charset=utf-16be"
	case data[0] != 0 && data[1] == 0 && data[2] != 0 && data[3] == 0:
		return "text/plain; charset=utf-16le"
	}
	contentType := m.Headers.Value("content-type")
	if unquoted, err := strconv.Unquote(contentType); err == nil { // Spring sends it as a JSON string
		return unquoted
	}
	return contentType
}

// hasBinaryEventData reports whether text is a CloudEvent with binary data.
func hasBinaryEventData(text []byte) bool {
	var event struct {
		Data []byte `json:"data_base64"`
	}
	return bytes.Contains(text, []byte(`"data_base64"`)) && json.Unmarshal(text, &event) == nil && !isText(event.Data)
}

func isText(data []byte) bool { return !hasControls(data) && utf8.Valid(data) }

func hasControls(data []byte) bool {
	for _, c := range data {
		if c < ' ' && c != '\t' && c != '\n' && c != '\r' {
			return true
		}
	}
	return false
}

// escapings decode the encodings that escape only some characters. Each returns other data unchanged.
var escapings = []func([]byte) []byte{unescapeJSON, unescapePercent, unescapeForm, unescapeHTML, unescapeQuotedPrintable, decodeMailWords}

// unescapeJSON replaces the escapes of JSON strings wherever they are, so data need not be valid JSON.
func unescapeJSON(data []byte) []byte {
	return unescape(data, '\\', func(plain, rest []byte) ([]byte, int) {
		if i := strings.IndexByte(`"\/bfnrt`, rest[1]); i >= 0 {
			return append(plain, "\"\\/\b\f\n\r\t"[i]), 2
		}
		const width = len(`\u0000`)
		r, ok := codeUnit(rest)
		if !ok {
			return plain, 0
		}
		if low, ok := codeUnit(rest[width:]); ok && utf16.IsSurrogate(r) {
			return utf8.AppendRune(plain, utf16.DecodeRune(r, low)), 2 * width
		}
		return utf8.AppendRune(plain, r), width
	})
}

// codeUnit reads the \u escape that data starts with.
func codeUnit(data []byte) (rune, bool) {
	digits, ok := bytes.CutPrefix(data, []byte(`\u`))
	if !ok || len(digits) < 4 {
		return 0, false
	}
	var unit [2]byte
	_, err := hex.Decode(unit[:], digits[:4])
	return rune(unit[0])<<8 | rune(unit[1]), err == nil
}

// unescapePercent replaces the escapes of URLs. It leaves stray percent signs as they are.
func unescapePercent(data []byte) []byte {
	return unescape(data, '%', func(plain, rest []byte) ([]byte, int) {
		decoded, err := hex.AppendDecode(plain, rest[1:min(3, len(rest))])
		if err != nil {
			return plain, 0
		}
		return decoded, 3
	})
}

// unescapeForm is like unescapePercent, for a form with plus signs in place of spaces.
func unescapeForm(data []byte) []byte {
	if bytes.IndexByte(data, '+') < 0 {
		return data
	}
	return unescapePercent(bytes.ReplaceAll(data, []byte("+"), []byte(" ")))
}

func unescapeHTML(data []byte) []byte {
	if bytes.IndexByte(data, '&') < 0 {
		return data
	}
	return []byte(html.UnescapeString(string(data)))
}

// unescapeQuotedPrintable does not decode escapes of letters and digits, which no encoder writes.
// Otherwise total=411234 would match a search for A1234.
func unescapeQuotedPrintable(data []byte) []byte {
	return unescape(data, '=', func(plain, rest []byte) ([]byte, int) {
		for _, softBreak := range []string{"=\n", "=\r\n"} {
			if bytes.HasPrefix(rest, []byte(softBreak)) {
				return plain, len(softBreak)
			}
		}
		decoded, err := hex.AppendDecode(plain, rest[1:min(3, len(rest))])
		if err != nil || isAlphanumeric(decoded[len(plain)]) {
			return plain, 0
		}
		return decoded, 3
	})
}

// decodeMailWords decodes the words of mail headers, such as =?utf-8?Q?Alice_Smith?=.
func decodeMailWords(data []byte) []byte {
	if !bytes.Contains(data, []byte("=?")) {
		return data
	}
	plain, err := new(mime.WordDecoder).DecodeHeader(string(data))
	if err != nil {
		return data
	}
	return []byte(plain)
}

// unescape replaces the escapes that start with marker. decode gets at least two bytes, starting at a
// marker. It appends the decoded escape and returns its length, or 0 if it is not a valid escape.
func unescape(data []byte, marker byte, decode func(plain, rest []byte) ([]byte, int)) []byte {
	if bytes.IndexByte(data, marker) < 0 {
		return data
	}
	plain, wasText := make([]byte, 0, len(data)), utf8.Valid(data)
	for len(data) > 0 {
		n := 0
		if data[0] == marker && len(data) > 1 {
			plain, n = decode(plain, data)
		}
		if n == 0 {
			plain, n = append(plain, data[0]), 1
		}
		data = data[n:]
	}
	if wasText && !utf8.Valid(plain) {
		return fromWindows1252(plain)
	}
	return plain
}

// fromWindows1252 decodes invalid UTF-8 bytes as Windows-1252, because escapes such as =FC name no charset.
func fromWindows1252(data []byte) (text []byte) {
	for len(data) > 0 {
		r, n := utf8.DecodeRune(data)
		if n == 1 {
			r = charmap.Windows1252.DecodeByte(data[0])
		}
		text, data = utf8.AppendRune(text, r), data[n:]
	}
	return text
}
