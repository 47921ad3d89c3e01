// SPDX-License-Identifier: Apache-2.0

//go:build integration

package zmq_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// backlogSender is a Python script that connects with a backlog of 30 kB messages. It reports whether the
// connection outlasted the script's heartbeat timeout.
const backlogSender = `
s = ctx.socket(zmq.PUSH)
s.heartbeat_ivl, s.heartbeat_timeout, s.reconnect_ivl = 500, 2000, -1
m = s.get_monitor_socket(zmq.EVENT_DISCONNECTED)
s.connect(arg[0])
for _ in range(int(arg[1])):
    s.send(30000 * b"x")
say("disconnected" if m.poll(int(arg[2])) else "connected")
hear()
`

func rawQueue(address string) settings.Settings {
	return framed(settings.FramingRaw, binds(settings.PatternQueue, address))
}

// This test is not parallel. Under the race detector, the conformance tests would stall the process for
// longer than the sender's heartbeat timeout.
func TestBackloggedIPCSenderWithHeartbeatsStaysConnected(t *testing.T) {
	b := connect(t, rawQueue("ipc://"+tempdir.Short(t)+"/s"), reading("jobs"))
	zmqtest.Python(t, backlogSender, b.address(), "300", "3500").Expect("connected")
	b.take(b.subscribe("jobs"), 300)
}

func TestTCPSenderThatTimesOutBehindItsBacklogIsLogged(t *testing.T) {
	t.Parallel()
	b := connect(t, rawQueue(anyPort), reading("jobs"))
	zmqtest.Python(t, backlogSender, b.address(), "300", "60000").Expect("disconnected")
	b.deliveries(b.subscribe("jobs"))
	waittest.Until(t, "a warning names the setting", func() bool { return len(b.log.Lines("level=WARN", lateHeartbeat, "set heartbeat")) == 1 })
}

// When the sender closes its socket, most messages are still in its kernel buffer. Sending it a heartbeat
// would reset the connection and discard them.
func TestSenderThatExitsWhileHandlersAreBusyLosesNothing(t *testing.T) {
	t.Parallel()
	b := connect(t, rawQueue(anyPort), reading("jobs"))
	sender := zmqtest.Python(t, `
s = ctx.socket(zmq.PUSH)
s.connect(arg[0])
for _ in range(30):
    s.send(30000 * b"x")
s.close()
time.sleep(1)
say("closed")
hear()
`, b.address())
	sender.Expect("closed")
	b.take(b.subscribe("jobs"), 30)
}
