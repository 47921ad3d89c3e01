// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"bytes"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/creack/pty"

	"github.com/longshore-go/longshore/internal/testkit/golden"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
)

func TestDemoUsesColoursOnATerminal(t *testing.T) {
	t.Parallel()
	cmd := command(t, "demo", "--pace", "0")
	cmd.Env = append(cmd.Env, "NO_COLOR=", "TERM=xterm")
	terminal, err := pty.Start(cmd)
	if err != nil {
		t.Fatalf("open a pseudo-terminal: %v", err)
	}
	defer terminal.Close()
	out, _ := io.ReadAll(terminal) // ends with an error when the other side is closed
	if err := cmd.Wait(); err != nil || !bytes.Contains(out, []byte("\x1b[1mlongshore demo\x1b[0m")) {
		t.Errorf("got %v, want a bold title:\n%s", err, out)
	}
}

func TestDemo(t *testing.T) {
	t.Parallel()
	r := finish(t, command(t, "demo", "--pace", "0"))
	if r.status != 0 || r.err != "" {
		t.Fatalf("got status %d:\n%s\n%s", r.status, r.out, r.err)
	}
	golden.Compare(t, "testdata/demo.golden", []byte(r.out))
}

func TestInterruptedDemoPrintsTotalsSoFar(t *testing.T) {
	t.Parallel()
	cmd := command(t, "demo", "--pace", "1h", "--log-level", "debug")
	var out, errs logtest.Log
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	errs.Await(t, "pid=")
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // the status is checked below
	if got := cmd.ProcessState.ExitCode(); got != 130 {
		t.Errorf("got status %d, want 130", got)
	}
	if !strings.Contains(errs.String(), "longshore: interrupted by SIGINT\n") || !strings.Contains(out.String(), " 1 sent = 1 succeeded") {
		t.Errorf("got:\n%s\n%s", out.String(), errs.String())
	}
	checkPluginsExited(t, errs.String())
}
