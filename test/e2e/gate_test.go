// SPDX-License-Identifier: Apache-2.0

//go:build unix

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// gate blocks shell commands without polling. It is a named pipe, so opening it for
// reading blocks until the test has it open for writing.
type gate struct {
	t      *testing.T
	path   string
	writer *os.File // non-nil while the gate is open
}

// newGate returns a closed gate.
func newGate(t *testing.T) *gate {
	t.Helper()
	d := &gate{t: t, path: filepath.Join(t.TempDir(), "door")}
	if err := syscall.Mkfifo(d.path, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.shut)
	return d
}

// waitCommand returns a shell command that blocks until the gate is open.
func (g *gate) waitCommand() string { return ": < " + g.path }

// open releases current and future waiters.
func (g *gate) open() {
	g.t.Helper()
	if g.writer != nil {
		return
	}
	var err error
	if g.writer, err = os.OpenFile(g.path, os.O_RDWR, 0); err != nil { // with O_RDWR, the open does not wait for a reader
		g.t.Fatal(err)
	}
}

// shut blocks future waiters.
func (g *gate) shut() {
	if g.writer != nil {
		_ = g.writer.Close()
	}
	g.writer = nil
}

// wrap returns a script that waits at the gate and then executes path. It leaves the gate open.
func (g *gate) wrap(path string) string {
	g.t.Helper()
	script := filepath.Join(g.t.TempDir(), filepath.Base(path))
	writeScript(g.t, script, fmt.Sprintf("%s\nexec %s", g.waitCommand(), path))
	g.open()
	return script
}

// writeScript writes an executable shell script, and blocks forks while it does so. Otherwise a forked
// child could keep the file open for writing, and running the script would fail with ETXTBSY.
func writeScript(t *testing.T, path, text string) {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
}
