// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package postgres

import (
	"context"
	"os/exec"
	"syscall"
	"testing"
)

func runAsNobody(cmd *exec.Cmd) {
	cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobodyUID, Gid: nobodyUID}
}

// Freeze suspends the server's processes until Stop. Its port still accepts connections, but
// nothing answers.
func (s *Server) Freeze(tb testing.TB) {
	tb.Helper()
	// Each child has its own process group. Stop the parent first, so that it cannot start more children.
	conn := s.connect(tb)
	defer func() { _ = conn.Close(context.Background()) }()
	s.daemon.Process.Signal(syscall.SIGSTOP)
	if err := conn.QueryRow(tb.Context(), "SELECT array_agg(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid()").Scan(&s.frozen); err != nil {
		tb.Fatal(err)
	}
	for _, pid := range s.frozen {
		_ = syscall.Kill(pid, syscall.SIGSTOP) // ignore the error, because the child may have exited
	}
}

func (s *Server) thaw() {
	for _, pid := range s.frozen {
		_ = syscall.Kill(pid, syscall.SIGCONT) // ignore the error, because the child may have exited
	}
	s.frozen = nil
	s.daemon.Process.Signal(syscall.SIGCONT)
}
