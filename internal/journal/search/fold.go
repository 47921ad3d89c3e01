// SPDX-License-Identifier: Apache-2.0

package search

import (
	"bytes"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// maxCachedRunes bounds a folder's memory. It covers the characters that Chinese and Japanese commonly use.
const maxCachedRunes = 16 << 10

// foldSlowly normalizes the letter case and Unicode form of text.
func foldSlowly(text []byte) []byte {
	return norm.NFC.Bytes(cases.Fold().Bytes(bytes.ToLower(norm.NFKC.Bytes(text))))
}

// folder gives the result of foldSlowly, but calls it only once for each character, and for
// characters that combine. The zero value is ready to use.
type folder struct {
	buffer []byte
	runes  map[rune]foldedRune
}

type foldedRune struct {
	text     string
	combines bool // the character can change or move the one before it, as an accent does
}

// fold returns the normalized text, which is valid until the next call.
func (f *folder) fold(text []byte) []byte {
	out := f.buffer[:0]
	base, foldedBase := 0, 0 // where the last character starts, in text and in out
	for i := 0; i < len(text); {
		if text[i] < utf8.RuneSelf {
			var n int
			out, n = appendLowerASCII(out, text[i:])
			i += n
			base, foldedBase = i-1, len(out)-1
			continue
		}
		r, size := f.next(text[i:])
		if r.combines {
			i += f.combiningLength(text[i:])
			out = append(out[:foldedBase], foldSlowly(text[base:i])...)
			continue
		}
		base, foldedBase = i, len(out)
		out = append(out, r.text...)
		i += size
	}
	f.buffer = out
	return out
}

// appendLowerASCII appends the ASCII characters at the start of text in lower case, and counts them.
func appendLowerASCII(out, text []byte) (_ []byte, n int) {
	for i, c := range text {
		switch {
		case c >= utf8.RuneSelf:
			return out, i
		case c-'A' <= 'Z'-'A':
			c += 'a' - 'A'
		}
		out = append(out, c)
	}
	return out, len(text)
}

// combiningLength returns the length of the combining characters at the start of text.
func (f *folder) combiningLength(text []byte) int {
	n := 0
	for n < len(text) {
		r, size := f.next(text[n:])
		if !r.combines {
			break
		}
		n += size
	}
	return n
}

// next folds the first character of text, and returns its length in text.
func (f *folder) next(text []byte) (foldedRune, int) {
	r, size := utf8.DecodeRune(text)
	folded, ok := f.runes[r]
	if ok {
		return folded, size
	}
	if f.runes == nil || len(f.runes) == maxCachedRunes {
		f.runes = make(map[rune]foldedRune)
	}
	folded.text = string(foldSlowly([]byte(string(r))))
	folded.combines = startsWithCombining(string(r)) || startsWithCombining(folded.text)
	f.runes[r] = folded
	return folded, size
}

func startsWithCombining(text string) bool {
	return !norm.NFC.PropertiesString(norm.NFKD.String(text)).BoundaryBefore()
}
