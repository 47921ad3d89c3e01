// SPDX-License-Identifier: Apache-2.0

package config

import "regexp"

const (
	homeVariable     = "USERPROFILE"
	backslashEscapes = false // it separates directories
	// The examples avoid cmd.exe, which can run the text in a variable as a command.
	shellExample    = `[powershell, -Command, "SCRIPT"]`
	variableExample = `[powershell, -Command, 'PROGRAM $env:%s']`
)

// commandToken matches blanks, a quoted string, plain text or a stray quote.
var commandToken = regexp.MustCompile(`(?s)\s+|'[^']*'|"[^"]*"|[^\s'"]+|.`)
