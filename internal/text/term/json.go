// SPDX-License-Identifier: Apache-2.0

package term

import (
	"encoding/json"
	"fmt"
	"io"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// WriteJSON writes v as the indented JSON that commands print for --output json.
func WriteJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(EscapeJSON(w))
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	if err := enc.Encode(v); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

// EscapeJSON returns a writer that escapes the unprintable characters that Go's JSON encoders leave in strings.
// Terminals act on some of them, such as C1 controls and text direction overrides. The JSON keeps its meaning.
// A write must not end inside a character.
func EscapeJSON(w io.Writer) io.Writer { return jsonEscaper{w} }

type jsonEscaper struct{ to io.Writer }

// Write makes one write to the underlying writer, so that log records stay whole.
func (e jsonEscaper) Write(text []byte) (int, error) {
	var escaped []byte
	rest := text
	for {
		i := indexUnprintable(rest)
		if i < 0 {
			break
		}
		r, size := utf8.DecodeRune(rest[i:])
		escaped = append(escaped, rest[:i]...)
		for _, unit := range utf16.AppendRune(nil, r) {
			escaped = fmt.Appendf(escaped, `\u%04x`, unit)
		}
		rest = rest[i+size:]
	}
	if escaped == nil {
		return e.to.Write(text)
	}
	if _, err := e.to.Write(append(escaped, rest...)); err != nil {
		return 0, err
	}
	return len(text), nil
}

// indexUnprintable returns the index of the first character to escape, or -1. It skips those below the
// space, because JSON has them only as white space between values.
func indexUnprintable(text []byte) int {
	for i := 0; i < len(text); {
		if text[i] <= '~' {
			i++
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		if !unicode.IsPrint(r) {
			return i
		}
		i += size
	}
	return -1
}
