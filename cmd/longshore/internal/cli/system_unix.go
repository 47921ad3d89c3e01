// SPDX-License-Identifier: Apache-2.0

//go:build unix

package cli

const (
	endOfInput     = "Ctrl-D"
	publishExample = `longshore pub %[1]s in orders '{"address":"Pier 4"}'`
	searchExample  = "grep -rn REPLACE ."
)

// forThisSystem returns the text of init.yaml unchanged.
func forThisSystem(service string) string { return service }
