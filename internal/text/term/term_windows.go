// SPDX-License-Identifier: Apache-2.0

package term

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"unicode/utf16"

	"golang.org/x/sys/windows"
)

func isTerminal(handle uintptr) bool {
	return windows.GetConsoleMode(windows.Handle(handle), new(uint32)) == nil
}

// enableColors makes a console interpret escape sequences, and reports whether it does.
func enableColors(f *os.File) bool {
	console := windows.Handle(f.Fd())
	var mode uint32
	return windows.GetConsoleMode(console, &mode) == nil && windows.SetConsoleMode(console, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) == nil
}

// singleQuotes matches the characters that end a single-quoted string in PowerShell.
var singleQuotes = regexp.MustCompile(`['\x{2018}-\x{201b}]`)

func quote(word string, printable bool) string {
	if printable {
		return "'" + singleQuotes.ReplaceAllString(word, "$0$0") + "'"
	}
	var escaped strings.Builder
	for _, c := range utf16.Encode([]rune(word)) {
		if c < ' ' || c > '~' || strings.ContainsRune("\"$`", rune(c)) {
			fmt.Fprintf(&escaped, "$([char]%d)", c)
		} else {
			escaped.WriteRune(rune(c))
		}
	}
	return `"` + escaped.String() + `"`
}
