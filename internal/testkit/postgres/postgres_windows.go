// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres

import (
	"os/exec"
	"testing"
)

// runAsNobody is never called, because Windows has no root.
func runAsNobody(*exec.Cmd) {}

// Freeze fails the test, because it needs SIGSTOP.
func (s *Server) Freeze(tb testing.TB) {
	tb.Helper()
	tb.Fatal("cannot freeze PostgreSQL on Windows")
}

func (s *Server) thaw() { s.frozen = nil }
