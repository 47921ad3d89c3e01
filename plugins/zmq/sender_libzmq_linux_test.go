// SPDX-License-Identifier: Apache-2.0

//go:build integration

package zmq_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/tempdir"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// sendToBusyReceiver sends 1,030 messages over ipc to a PULL socket that holds 1,000. The rest fill less than a
// quarter of the socket buffer, above which Linux can block the sender. Once it is told
// to, the receiver works for longer than linger, reads them all, and says "all".
func sendToBusyReceiver(t *testing.T) (*fixture, *zmqtest.Peer) {
	t.Helper()
	receiver := zmqtest.Python(t, `
s = ctx.socket(zmq.PULL)
s.bind(arg[0])
say(arg[0])
hear()
time.sleep(2)
for i in range(1030):
    s.recv_multipart()
say("all")
hear()
`, "ipc://"+tempdir.Short(t)+"/s")
	b := connect(t, dials(settings.PatternQueue, receiver.Line()), pluginapi.Usage{})
	for range 1030 {
		b.mustPublish(servicetest.Message("jobs", strings.Repeat("x", 500)))
	}
	return b, receiver
}

func TestShutdownWaitsForABusyReceiver(t *testing.T) {
	t.Parallel()
	b, receiver := sendToBusyReceiver(t)
	receiver.Say("work")
	b.end()
	receiver.Expect("all")
}

func TestShutdownFailsIfTheReceiverStaysBusy(t *testing.T) {
	t.Parallel()
	b, _ := sendToBusyReceiver(t)
	ctx, cancel := context.WithTimeout(b.ctx, 300*time.Millisecond)
	defer cancel()
	if _, err := b.conn.Close(ctx); !errors.Is(err, pluginapi.ErrUnflushed) {
		t.Errorf("Close returned %v, want ErrUnflushed", err)
	}
}

func TestShutdownFailsIfTheReceiverExitsWithUnreadMessages(t *testing.T) {
	t.Parallel()
	receiver := zmqtest.Python(t, `
import select, socket
listener = socket.socket(socket.AF_UNIX)
listener.bind(arg[0])
listener.listen()
say("ipc://" + arg[0])
c, _ = listener.accept()
c.sendall(b"\xff" + bytes(8) + b"\x7f\x03\x00NULL" + bytes(48) + b"\x04\x1a\x05READY\x0bSocket-Type\x00\x00\x00\x04PULL")
half_close = select.poll()
half_close.register(c, select.POLLRDHUP)
half_close.poll()
`, tempdir.Short(t)+"/s")
	set := dials(settings.PatternQueue, receiver.Line())
	set.Linger = core.Duration(servicetest.Timeout)
	b := connect(t, set, pluginapi.Usage{})
	b.mustPublish(servicetest.Message("jobs", "1"))
	if _, err := b.conn.Close(b.ctx); !errors.Is(err, pluginapi.ErrUnflushed) || b.ctx.Err() != nil {
		t.Errorf("Close returned %v, want ErrUnflushed before its timeout", err)
	}
}

func TestSteadySubscriberMissesNothing(t *testing.T) {
	t.Parallel()
	const n = 6000
	b := connect(t, binds(settings.PatternFanOut, anyPort), pluginapi.Usage{})
	subscriber := zmqtest.Python(t, `
s = ctx.socket(zmq.SUB)
s.connect(arg[0])
s.subscribe("")
s.recv_multipart()
for i in range(int(arg[1])):
    got = int(s.recv_multipart()[2])
    if got != i:
        say("got", got, "want", i)
    time.sleep(0.002)
say("all")
hear()
`, b.address(), fmt.Sprint(n))
	waittest.Until(t, "the subscription arrives", func() bool { return !b.publish(servicetest.Message("events", ""))[0].Unrouted })
	for i := range n {
		b.mustPublish(servicetest.Message("events", fmt.Sprintf("%-4000d", i)))
	}
	b.end()
	subscriber.Expect("all")
}
