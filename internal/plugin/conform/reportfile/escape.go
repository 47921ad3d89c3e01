// SPDX-License-Identifier: Apache-2.0

package reportfile

import (
	"strings"
	"unicode"
)

// escapeText escapes text so that Markdown shows it literally, also in a table. This
// keeps a plugin's output from adding headings or links to a report, or colors to a
// terminal.
func escapeText(text string) string {
	var b strings.Builder
	runes := []rune(OneLine(text))
	for i, r := range runes {
		if needsEscape(runes, i) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}

// needsEscape reports whether Markdown would treat runes[i] as markup. To keep the
// source readable, it does not escape an underscore inside a word, a lone ampersand, or
// punctuation that starts no list or heading.
func needsEscape(runes []rune, i int) bool {
	switch r := runes[i]; r {
	case '\\', '`', '*', '[', '<', '|', '~', '$':
		return true
	case '_':
		return i == 0 || i == len(runes)-1 || !isAlphanumeric(runes[i-1]) || !isAlphanumeric(runes[i+1])
	case '&':
		return i+1 < len(runes) && (isAlphanumeric(runes[i+1]) || runes[i+1] == '#')
	case '#', '-', '+', '>', '=':
		return i == 0
	case '.', ')': // "1. " begins a list
		return i > 0 && strings.Trim(string(runes[:i]), "0123456789") == "" && (i+1 == len(runes) || runes[i+1] == ' ')
	}
	return false
}

func isAlphanumeric(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// inlineCode formats text as a code span, or returns "" if it is empty. It escapes "|",
// which ends a table cell even inside a code span.
func inlineCode(text string) string {
	text = OneLine(text)
	if text == "" {
		return ""
	}
	fence := "`"
	for strings.Contains(text, fence) {
		fence += "`"
	}
	text = strings.ReplaceAll(text, "|", `\|`)
	if strings.HasPrefix(text, "`") || strings.HasSuffix(text, "`") {
		text = " " + text + " "
	}
	return fence + text + fence
}

// OneLine makes text safe to print on one line. It replaces whitespace with spaces, and
// unprintable characters with U+FFFD.
func OneLine(text string) string {
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case !unicode.IsPrint(r):
			return unicode.ReplacementChar
		}
		return r
	}, strings.ToValidUTF8(text, string(unicode.ReplacementChar)))
	return strings.TrimSpace(text)
}
