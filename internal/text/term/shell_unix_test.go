// SPDX-License-Identifier: Apache-2.0

//go:build unix

package term

import "testing"

func TestShellQuoteMakesOnePrintableArgument(t *testing.T) {
	for word, want := range map[string]string{
		"name:order/17": "name:order/17",
		"":              "''",
		"é $(id) it's":  `'é $(id) it'\''s'`,
		"a\x1b1'\\\xff": `$'a\0331\047\134\377'`,
	} {
		if got := ShellQuote(word); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
