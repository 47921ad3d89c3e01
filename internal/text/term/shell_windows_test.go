// SPDX-License-Identifier: Apache-2.0

package term

import "testing"

func TestShellQuoteMakesOnePrintableArgument(t *testing.T) {
	for word, want := range map[string]string{
		"name:order/17":  "name:order/17",
		"":               "''",
		`C:\my files`:    `'C:\my files'`,
		"é $(id) it's ’": "'é $(id) it''s ’’'",
		"a\x1b1'\"$":     `"a$([char]27)1'$([char]34)$([char]36)"`,
	} {
		if got := ShellQuote(word); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
