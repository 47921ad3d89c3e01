// SPDX-License-Identifier: Apache-2.0

//go:build integration

package sending

import (
	"fmt"
	"testing"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// TestPubBurstToPyzmq is TestPubBurst with a libzmq subscriber. After the stalled subscriber is detected,
// the test raises the stall timeout, so that a busy machine cannot make the libzmq subscriber look stalled.
func TestPubBurstToPyzmq(t *testing.T) {
	for _, row := range bursts {
		t.Run(fmt.Sprintf("%d of %d bytes", row.n, row.size), func(t *testing.T) {
			pub := NewPub(Config{})
			b := listen(t, zmq4.Pub, row.limits, pub.Serve)
			subscriberOf(t, pub, b.address, "")
			burst(pub, "events", 2000, 16<<10) // more than the subscriber's queue and the kernel buffers hold
			if dropped, _ := pub.Totals(); dropped == 0 {
				t.Fatal("nothing was dropped")
			}
			pub.mu.Lock()
			pub.pacing.stallTimeout = waittest.Timeout
			pub.mu.Unlock()
			p := zmqtest.Python(t, `
s = ctx.socket(zmq.SUB)
s.connect(arg[0])
s.subscribe("events")
say("subscribed")
n = int(arg[1])
for i in range(n):
    m = s.recv_multipart()
    if int.from_bytes(m[2][:4], "big") != i:
        say("came", int.from_bytes(m[2][:4], "big"), "want", i)
        break
else:
    say("all")
hear()
`, b.address, fmt.Sprint(row.n))
			p.Expect("subscribed")
			waittest.Until(t, "the subscription arrives", func() bool { return pub.subscribed() == 2 })
			burst(pub, "events", row.n, row.size)
			p.Expect("all")
			pub.Close(t.Context())
		})
	}
}
