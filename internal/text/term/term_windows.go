// SPDX-License-Identifier: Apache-2.0

package term

import (
	"os"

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
