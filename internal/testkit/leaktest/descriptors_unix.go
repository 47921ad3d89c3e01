// SPDX-License-Identifier: Apache-2.0

//go:build unix

package leaktest

import (
	"os"
	"testing"
)

// Descriptors returns the number of open file descriptors of this process.
func Descriptors(tb testing.TB) int {
	tb.Helper()
	dir, err := os.Open("/dev/fd")
	if err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = dir.Close() }()
	// On macOS, ReadDir can fail on a descriptor that is closed while it reads.
	names, err := dir.Readdirnames(0)
	if err != nil {
		tb.Fatal(err)
	}
	return len(names)
}
