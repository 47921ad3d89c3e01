// SPDX-License-Identifier: Apache-2.0

//go:build integration

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// The next stage does not read. Memory stays flat, the input is not read
// on, and a stop with a limit of 3 s ends soon after that and says how many
// messages were not settled.
func TestSlowNextStage(t *testing.T) {
	t.Parallel()
	const (
		lines = 10_000
		limit = 3 * time.Second
	)
	file := serviceFile(t, `
endpoints:
  pipe: {transport: pipe, stdio: true}
subscriptions:
  - {from: pipe, name: orders, forward: {to: pipe, name: out}, retry_to: {to: pipe, name: orders}}
`)
	input, feed, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	sleeper, output, err := os.Pipe() // the reader is open and never reads
	if err != nil {
		t.Fatal(err)
	}
	defer sleeper.Close()
	p := startProgram(t, file, []string{"--drain-limit", limit.String()}, func(c *exec.Cmd) { c.Stdin, c.Stdout = input, output })
	_ = input.Close()
	_ = output.Close()
	var fed atomic.Int64
	fedAll := make(chan struct{})
	go func() {
		defer close(fedAll)
		defer feed.Close()
		for range lines {
			if _, err := fmt.Fprintf(feed, "[orders] %s\n", strings.Repeat("x", 1<<10)); err != nil {
				return
			}
			fed.Add(1)
		}
	}()
	p.serves()
	// Blocked is when nothing was taken for a while, beyond what its pipes hold.
	last, since := int64(-1), time.Now()
	waittest.Until(t, "the input is not read on", func() bool {
		if n := fed.Load(); n != last {
			last, since = n, time.Now()
		}
		return last > 150 && time.Since(since) > 2*time.Second
	})
	// Two pipes of 64 KiB, the reader's buffer, and a window of at most 1024 deliveries.
	if last > 2000 {
		t.Errorf("%d of %d lines were taken", last, lines)
	}
	for name, pid := range map[string]int{"host": p.cmd.Process.Pid, "plugin": p.plugins()["pipe"]} {
		if kib := resident(t, pid); kib > 80<<10 {
			t.Errorf("the %s has %d KiB resident", name, kib)
		}
	}
	began := time.Now()
	p.signal(syscall.SIGTERM)
	status := p.status()
	if took := time.Since(began); took > limit+late {
		t.Errorf("it ended after %v", took)
	}
	<-fedAll
	said := p.says("msg", "host stopped").text("error")
	if !regexp.MustCompile(`subscription orders of endpoint pipe: .*[1-9]\d* settlements were interrupted`).MatchString(said) || status != 5 {
		t.Errorf("status %d; it does not say how many were not settled: %s", status, said)
	}
}

// resident returns what a process has in memory, in KiB.
func resident(t *testing.T, pid int) int {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Skip("no /proc here")
	}
	for l := range strings.Lines(string(text)) {
		var kib int
		if n, _ := fmt.Sscanf(l, "VmRSS: %d kB", &kib); n == 1 {
			return kib
		}
	}
	t.Errorf("process %d shows no memory", pid)
	return 0
}
