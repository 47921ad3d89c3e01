// SPDX-License-Identifier: Apache-2.0

package examples

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/tempdir"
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
	dir := tempdir.Short(t)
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
