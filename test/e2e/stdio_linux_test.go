// SPDX-License-Identifier: Apache-2.0

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestOtherPluginsHoldNoDescriptorOfThePipes(t *testing.T) {
	t.Parallel()
	b := newMemoryBroker(t)
	input, feed, err := os.Pipe()
	b.must(err)
	defer feed.Close()
	drain, output, err := os.Pipe()
	b.must(err)
	defer drain.Close()
	p := startProgram(t, relayServiceFile(t, b), nil, func(c *exec.Cmd) { c.Stdin, c.Stdout = input, output })
	_ = input.Close()
	_ = output.Close()
	p.awaitReady()
	for endpoint, want := range map[string]bool{"pipe": true, "mem": false} {
		if held := fdTargets(t, p.plugins()[endpoint]); held[fdTarget(t, feed)] != want || held[fdTarget(t, drain)] != want {
			t.Errorf("plugin %s holds %v, want standard input and output: %v", endpoint, held, want)
		}
	}
	p.terminate()
}

// fdTarget returns the target of f's link in /proc.
func fdTarget(t *testing.T, f *os.File) string {
	t.Helper()
	text, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// fdTargets returns the targets of a process's descriptor links in /proc.
func fdTargets(t *testing.T, pid int) map[string]bool {
	t.Helper()
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]bool{}
	for _, e := range entries {
		if text, err := os.Readlink(filepath.Join(dir, e.Name())); err == nil {
			out[text] = true
		}
	}
	return out
}
