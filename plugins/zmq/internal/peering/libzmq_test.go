// SPDX-License-Identifier: Apache-2.0

//go:build integration

package peering

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// Connections that send garbage are closed at once, counted, and logged at most once a second.
// A libzmq sender is unaffected.
func TestGarbageConnectionsDoNotDisturbAPeer(t *testing.T) {
	s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0"))
	address := s.Addresses()[0]
	const messages = 30
	zmqtest.Python(t, `
s = ctx.socket(zmq.PUSH)
s.connect(arg[0])
for i in range(int(arg[1])):
    s.send_multipart([b"jobs", b"m%04d" % i])
    time.sleep(0.05)
hear()
`, address, fmt.Sprint(messages))
	s.peers(t, 1)
	before, began := leaktest.Descriptors(t), time.Now()
	for range 300 {
		nc, err := net.Dial("tcp", strings.TrimPrefix(address, "tcp://"))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(nc, "GET / HTTP/1.1\r\n\r\n")
		nc.Close()
	}
	waittest.Until(t, "300 failed handshakes", func() bool { n := s.Counters(); return n.Failed == 300 && n.Handshakes == 0 })
	if now := leaktest.Descriptors(t); now > before+1 {
		t.Errorf("%d descriptors, %d before", now, before)
	}
	expectWarning(t, s, began, "handshake failed", "peer=tcp://127.0.0.1:", "HTTP", "times=")
	waittest.Until(t, "all messages", func() bool { return s.received() == messages })
	for i, m := range s.got {
		if want := fmt.Sprintf("m%04d", i); m != want {
			t.Fatalf("message %d is %q, want %q", i, m, want)
		}
	}
}

// A libzmq peer that requires CURVE or PLAIN silently reconnects forever, so we log its mechanism.
func TestPeersThatWantSecurityAreLogged(t *testing.T) {
	for name, set := range map[string]string{
		"CURVE": "s.curve_publickey, s.curve_secretkey = zmq.curve_keypair(); s.curve_serverkey = zmq.curve_keypair()[0]",
		"PLAIN": "s.plain_username = b'u'; s.plain_password = b'p'",
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0"))
			began := time.Now()
			zmqtest.Python(t, "s = ctx.socket(zmq.PUSH); "+set+"; s.linger = 0; s.connect(arg[0]); hear()", s.Addresses()[0])
			expectWarning(t, s, began, "handshake failed", "the peer requires mechanism", name)
		})
	}
}

// A send-only socket answers PINGs, so a reader with heartbeats stays connected.
func TestHeartbeatsOfAReader(t *testing.T) {
	t.Parallel()
	s, _, _ := listenAndRead(t, zmq4.Push)
	p := zmqtest.Python(t, `
s = ctx.socket(zmq.PULL)
s.setsockopt(zmq.HEARTBEAT_IVL, 500)
s.setsockopt(zmq.HEARTBEAT_TIMEOUT, 4000)
m = s.get_monitor_socket(zmq.EVENT_DISCONNECTED)
s.connect(arg[0])
say("disconnected" if m.poll(5500) else "connected")
hear()
`, s.Addresses()[0])
	p.Expect("connected")
}

func TestLibzmqAnswersOurPings(t *testing.T) {
	s, events, _ := listenAndRead(t, zmq4.Push)
	zmqtest.Python(t, "s = ctx.socket(zmq.PULL); s.connect(arg[0]); hear()", s.Addresses()[0])
	s.peers(t, 1)
	peer := s.Peers()[0]
	peer.Out.PushCommand(zmtp.AppendPing(nil, time.Hour, []byte{7}))
	if got := waittest.Receive(t, events); got != zmtp.CommandPong || peer.readByPeer.Load() != 7 {
		t.Errorf("got %s with context %d, want PONG with 7", got, peer.readByPeer.Load())
	}
}
