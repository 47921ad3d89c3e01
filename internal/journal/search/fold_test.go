// SPDX-License-Identifier: Apache-2.0

package search

import (
	"bytes"
	"strings"
	"testing"
)

func FuzzFolderAgreesWithFoldingTheWholeText(f *testing.F) {
	for _, text := range []string{
		"", "Plain", "Zoë STRAUẞ İ ﬁ ①", "ΟΔΟΣ Привет 港口",
		"\u0308ZOE\u0308\u0323 É\u0323x",   // accents that combine and change places
		"ｶﾞ ㄱㅏ \u1100\u1161\u11a8 가\u11a8", // half-width kana and Hangul
		"Α\u0345\u0301 ǰ\u0323 ß\u0307",    // case folding that leads to new combinations
		"\xffA\xc3 \xe6\xb8",
		"a" + strings.Repeat("\u0301", 40),
	} {
		f.Add([]byte(text))
	}
	var reused folder
	f.Fuzz(func(t *testing.T, text []byte) {
		// The library does not normalize some characters that follow invalid bytes.
		valid := []byte(string([]rune(string(text))))
		if got, want := reused.fold(text), foldSlowly(valid); !bytes.Equal(got, want) {
			t.Errorf("%+q: got %+q, want %+q", text, got, want)
		}
	})
}
