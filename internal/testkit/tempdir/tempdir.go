// SPDX-License-Identifier: Apache-2.0

// Package tempdir makes temporary directories for tests that cannot use
// testing.TB.TempDir, because $TMPDIR may be long and contain a symbolic link, as on
// macOS.
package tempdir

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// Short returns a new directory whose path is short enough for Unix sockets. It is
// removed when the test ends.
func Short(tb testing.TB) string {
	tb.Helper()
	if runtime.GOOS == "windows" {
		return In(tb, os.Getenv("GOTMPDIR"))
	}
	return In(tb, "/tmp")
}

// ForPlugins returns a new directory, in which hosts create their plugins' run directories until the test ends.
func ForPlugins(tb testing.TB) string {
	tb.Helper()
	dir := Short(tb)
	tb.Setenv("XDG_RUNTIME_DIR", dir)
	if runtime.GOOS == "windows" {
		tb.Setenv("GOTMPDIR", filepath.Dir(dir)) // keeps the test's other directories out of dir
		tb.Setenv("TMP", dir)
	}
	return dir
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
