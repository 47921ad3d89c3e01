// SPDX-License-Identifier: Apache-2.0

//go:build unix

package term

import (
	"os"

	"golang.org/x/sys/unix"
)

func isTerminal(fd uintptr) bool {
	_, err := unix.IoctlGetTermios(int(fd), getTermios)
	return err == nil
}

func enableColors(*os.File) bool { return true }
