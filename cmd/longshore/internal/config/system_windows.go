// SPDX-License-Identifier: Apache-2.0

package config

import "regexp"

const (
	homeVariable     = "USERPROFILE"
	backslashEscapes = false // it separates directories
	// cmd.exe can run the text in a variable as a command, and Windows PowerShell can split it into arguments.
	shellExample   = `[powershell, -Command, "SCRIPT"]`
	variableAdvice = `read %s inside the program`
)

// commandToken matches blanks, a quoted string, plain text or a stray quote.
var commandToken = regexp.MustCompile(`(?s)\s+|'[^']*'|"[^"]*"|[^\s'"]+|.`)
