// SPDX-License-Identifier: Apache-2.0

package programtest

import (
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// userFlags returns GOFLAGS, which may also come from "go env -w".
var userFlags = sync.OnceValues(exec.Command("go", "env", "GOFLAGS").Output)

// GoEnv returns environment variables that speed up the go commands that a test runs as a user would.
func GoEnv(tb testing.TB) []string {
	tb.Helper()
	flags, err := userFlags()
	if err != nil {
		tb.Fatalf("read GOFLAGS: %v", err)
	}
	return []string{
		"CGO_ENABLED=0", // the Makefile sets this too, so both share a build cache
		"GOGC=400",      // the compiler and vet otherwise spend much time in garbage collection
		"GOFLAGS=-ldflags=-s " + strings.TrimSpace(string(flags)), // debug information takes a third of the link time
	}
}
