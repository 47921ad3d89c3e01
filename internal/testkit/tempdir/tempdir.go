// SPDX-License-Identifier: Apache-2.0

// Package tempdir makes temporary directories for tests that cannot use
// testing.TB.TempDir, because $TMPDIR may be long and contain a symbolic link, as on
// macOS.
package tempdir

import (
	"os"
	"path/filepath"
	"testing"
)

// Short returns a new directory whose path is short enough for Unix sockets. It is
// removed when the test ends.
func Short(tb testing.TB) string {
	tb.Helper()
	return In(tb, "/tmp")
}

// In returns a new directory in parent. It is removed when the test ends.
func In(tb testing.TB, parent string) string {
	tb.Helper()
	dir, err := os.MkdirTemp(parent, "ls")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// Real returns tb.TempDir with symbolic links resolved, which is how the product
// reports the paths of journals and stream files.
func Real(tb testing.TB) string {
	tb.Helper()
	dir, err := filepath.EvalSymlinks(tb.TempDir())
	if err != nil {
		tb.Fatal(err)
	}
	return dir
}
