// SPDX-License-Identifier: Apache-2.0

package cli

import "strings"

const (
	endOfInput = "Ctrl-Z and Enter"
	// The example uses a pipe, because Windows PowerShell removes the double quotes from an argument.
	publishExample = `'{"address":"Pier 4"}' | longshore pub %[1]s in orders --lines`
	searchExample  = "findstr /s /n REPLACE *"
)

// forThisSystem gives the text of init.yaml a handler that comes with Windows.
func forThisSystem(service string) string {
	return strings.NewReplacer(
		`[sh, -c, 'grep address || exit 70']`, `[findstr, address], on_exit: {1: dead_letter}`,
		"exit status 70", "exit status 1",
	).Replace(service)
}
