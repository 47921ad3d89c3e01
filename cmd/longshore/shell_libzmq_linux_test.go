// SPDX-License-Identifier: Apache-2.0

//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
)

// The receiver holds 1,000 messages, and stays busy for longer than other transports get to close.
func TestPubWaitsForABusyZeroMQReceiver(t *testing.T) {
	t.Parallel()
	receiver := zmqtest.Python(t, `
s = ctx.socket(zmq.PULL)
s.bind(arg[0])
say(arg[0])
s.poll()
time.sleep(8)
for i in range(1150):
    s.recv_multipart()
say("all")
hear()
`, "ipc://"+tempdir.Short(t)+"/s")
	expect(t, 0, "Published 1150", "pub", "-t", "zmq", "-s", "pattern=queue", "-s", "connect="+receiver.Line(), "-n", "1150", "jobs", strings.Repeat("x", 500))
	receiver.Expect("all")
}
