// SPDX-License-Identifier: Apache-2.0

//go:build unix

package writer

import (
	"os"

	"golang.org/x/sys/unix"
)

const errReadOnlyHandle = unix.EBADF

// specialFiles returns functions that create files other than regular files and directories.
func specialFiles() map[string]func(path string) error {
	return map[string]func(path string) error{
		"pipe":   func(path string) error { return unix.Mkfifo(path, 0o600) },
		"device": func(path string) error { return os.Symlink(os.DevNull, path) },
	}
}
