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

// TestPubBurstToPyzmq is TestPubBurst with a subscriber that is not ours.
// Once the one that does not read is known to have stopped, others are waited for
// as long as a machine may keep them from running.
func TestPubBurstToPyzmq(t *testing.T) {
	for _, row := range bursts {
		t.Run(fmt.Sprintf("%d of %d bytes", row.n, row.size), func(t *testing.T) {
			pub := NewPub(Config{})
			b := listen(t, zmq4.Pub, row.limits, pub.Serve)
			subscriberOf(t, pub, b.address, "")
			burst(pub, "events", 2000, 16<<10) // beyond its queue and what the system holds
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
			waittest.Until(t, "it has subscribed", func() bool { return pub.heardFrom() == 2 })
			burst(pub, "events", row.n, row.size)
			p.Expect("all")
			pub.Close(t.Context())
		})
	}
}
