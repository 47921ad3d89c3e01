// SPDX-License-Identifier: Apache-2.0

package term

import (
	"strconv"
	"unicode/utf8"
)

// Escape makes untrusted text safe to print on one line. Control characters, backslashes
// and invalid UTF-8 become Go escapes. Text beyond limit characters becomes "...".
// Quotes stay as they are, so that JSON is readable.
func Escape(text string, limit int) string {
	text = shorten(text, limit)
	var escaped, quoted []byte
	for n := printableLength(text); n < len(text); n = printableLength(text) {
		_, size := utf8.DecodeRuneInString(text[n:])
		quoted = strconv.AppendQuote(quoted[:0], text[n:n+size])
		escaped = append(escaped, text[:n]...)
		escaped = append(escaped, quoted[1:len(quoted)-1]...)
		text = text[n+size:]
	}
	if escaped == nil {
		return text
	}
	return string(append(escaped, text...))
}

func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	for i := range text {
		limit--
		if limit < 0 {
			return text[:i] + "..."
		}
	}
	return text
}

// printableLength returns the number of bytes at the start of text that need no escape.
func printableLength(text string) int {
	n := 0
	for n < len(text) {
		if c := text[n]; ' ' <= c && c <= '~' && c != '\\' {
			n++
			continue
		}
		r, size := utf8.DecodeRuneInString(text[n:])
		if size == 1 || !strconv.IsPrint(r) {
			break
		}
		n += size
	}
	return n
}
