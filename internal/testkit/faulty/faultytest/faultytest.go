// SPDX-License-Identifier: Apache-2.0

// Package faultytest builds the faulty test plugin.
package faultytest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

// Binary returns the path of a plugin that has the named defect from startup, whatever
// its settings. The empty name gives a correct plugin.
func Binary(tb testing.TB, defect string) string {
	tb.Helper()
	built := programtest.Path(tb, "github.com/longshore-go/longshore/internal/testkit/faulty/longshore-transport-faulty")
	if defect == "" {
		return built
	}
	dir := tb.TempDir()
	path := filepath.Join(dir, filepath.Base(built))
	// The plugin reads the defect from a file beside its executable, so it needs its
	// own path.
	if err := os.Link(built, path); err != nil {
		binary, readErr := os.ReadFile(built)
		if readErr != nil {
			tb.Fatal(readErr)
		}
		if err := os.WriteFile(path, binary, 0o700); err != nil { //nolint:gosec // it is executed
			tb.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "defect"), []byte(defect), 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}
