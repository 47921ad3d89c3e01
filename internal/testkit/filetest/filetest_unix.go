// SPDX-License-Identifier: Apache-2.0

//go:build unix

package filetest

import (
	"os"
	"testing"
)

// PublicDir returns a temporary directory that does not make its files private.
func PublicDir(tb testing.TB) string {
	tb.Helper()
	return tb.TempDir()
}

// IsPrivate reports whether a file has mode 0600, or a directory has mode 0700.
func IsPrivate(tb testing.TB, path string) bool {
	tb.Helper()
	info, err := os.Stat(path)
	if err != nil {
		tb.Fatal(err)
	}
	return info.Mode() == 0o600 || info.IsDir() && info.Mode().Perm() == 0o700
}

// RemoveLocked removes a file, or a directory with its files, although they are open and locked.
func RemoveLocked(tb testing.TB, path string) {
	tb.Helper()
	if err := os.RemoveAll(path); err != nil {
		tb.Fatal(err)
	}
}
