// SPDX-License-Identifier: Apache-2.0

//go:build integration

package examples

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// python is the interpreter that Debian's python3-zmq belongs to.
const python = "/usr/bin/python3"

// pushed sends containers with libzmq.
const pushed = `
import sys, zmq
context = zmq.Context()
push = context.socket(zmq.PUSH)
push.connect(sys.argv[1])
for line in b"MSKU4410271 24", b"TGHU0091552", b"CMAU7730018 11", b"OOLU2219804 0":
    push.send_multipart([b"containers", b"", line])
push.close()
context.term()
`

func TestDeadLettersFromLibzmq(t *testing.T) {
	checkDeadLetters(t, func(dir string) {
		cmd := exec.CommandContext(t.Context(), python, "-c", pushed, "ipc://"+filepath.Join(dir, "queue"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("pyzmq: %v; it needs Debian's python3-zmq: run make test-integration:\n%s", err, out)
		}
	})
}
