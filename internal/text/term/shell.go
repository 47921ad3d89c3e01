// SPDX-License-Identifier: Apache-2.0

package term

import (
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

var shellSafe = regexp.MustCompile(`^[A-Za-z0-9_./:-]+$`)

// ShellQuote returns word as one argument of a suggested command, for PowerShell on Windows and for bash
// elsewhere. The result is safe to print.
func ShellQuote(word string) string {
	if shellSafe.MatchString(word) {
		return word
	}
	printable := utf8.ValidString(word) && !strings.ContainsFunc(word, func(r rune) bool { return !strconv.IsPrint(r) })
	return quote(word, printable)
}
