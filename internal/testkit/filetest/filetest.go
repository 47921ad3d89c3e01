// SPDX-License-Identifier: Apache-2.0

// Package filetest reads and writes files for tests. Every function fails the test on an error.
package filetest

import (
	"os"
	"path/filepath"
	"testing"
)

// Read returns the content of a file.
func Read(tb testing.TB, path string) []byte {
	tb.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	return content
}

// Text returns the content of a file as a string.
func Text(tb testing.TB, path string) string {
	tb.Helper()
	return string(Read(tb, path))
}

// Write creates a file with mode 0600, or replaces the content of an existing file.
func Write[T string | []byte](tb testing.TB, path string, content T) {
	tb.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		tb.Fatal(err)
	}
}

// Temp writes a file with the given name in a new temporary directory, and returns its path.
func Temp[T string | []byte](tb testing.TB, name string, content T) string {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), name)
	Write(tb, path, content)
	return path
}

// Names returns the sorted names of the entries of a directory.
func Names(tb testing.TB, dir string) []string {
	tb.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		tb.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}
