// SPDX-License-Identifier: Apache-2.0

package term

import "testing"

func TestEscape(t *testing.T) {
	for text, want := range map[string]string{
		`{"a":"é"}`:    `{"a":"é"}`,
		"\x1b[2J\n\t":  `\x1b[2J\n\t`,
		"\u009b\u202e": `\u009b\u202e`,
		"a\x7f\ufffd":  "a\\x7f\ufffd",
		"\xff\x00":     `\xff\x00`,
		`\n\"\`:        `\\n\\"\\`,
		"12345678港口":   "12345678港...",
	} {
		if got := Escape(text, 9); got != want {
			t.Errorf("Escape(%q) = %s, want %s", text, got, want)
		}
	}
}
