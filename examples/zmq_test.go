// SPDX-License-Identifier: Apache-2.0

package examples

import (
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestDeadLetters(t *testing.T) {
	checkDeadLetters(t, func(string) {
		run(t, "..", "dead-letters/containers.txt", "longshore", "run", "examples/dead-letters/send.yaml")
	})
}

// checkDeadLetters runs the worker, calls send with its socket's directory, and
// checks that the failed messages reach the stream file.
func checkDeadLetters(t *testing.T, send func(dir string)) {
	t.Helper()
	// t.TempDir can be too long for a Unix socket path.
	dir, err := os.MkdirTemp("", "ls-dead-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	t.Setenv("WORK", dir)
	dead := 0
	_, log := serve(t, "examples/dead-letters/work.yaml", func(line string, p *os.Process) {
		switch {
		case strings.Contains(line, "host is ready"):
			send(dir)
		case strings.Contains(line, "code=L-CAP-DL"):
			dead++
		default:
			return
		}
		if dead == 2 || t.Failed() {
			_ = p.Signal(syscall.SIGTERM)
		}
	})
	out, looked := run(t, "..", "", "longshore", "run", "examples/dead-letters/look.yaml")
	compare(t, "dead-letters", out, log+looked)
}
