// SPDX-License-Identifier: Apache-2.0

//go:build unix

package config

import "regexp"

const (
	homeVariable     = "HOME"
	backslashEscapes = true
	shellExample     = `[sh, -c, "SCRIPT"]`
	variableAdvice   = `write [sh, -c, 'PROGRAM "$%s"']`
)

// commandToken matches blanks, a quoted string, an escape, plain text or a stray quote.
var commandToken = regexp.MustCompile(`(?s)\s+|'[^']*'|"(?:[^"\\]|\\.)*"|\\.|[^\s'"\\]+|.`)
