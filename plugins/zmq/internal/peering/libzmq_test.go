// SPDX-License-Identifier: Apache-2.0

//go:build integration

package peering

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
)

// Rubbish is closed at once, counted, and told of once a second; a real
// publisher of libzmq goes on meanwhile.
func TestRubbish(t *testing.T) {
	s := serve(t, zmq4.Pull, bound(t, "tcp://127.0.0.1:0"))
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
	before, began := descriptors(t), time.Now()
	for range 2000 {
		nc, err := net.Dial("tcp", strings.TrimPrefix(address, "tcp://"))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(nc, "GET / HTTP/1.1\r\n\r\n")
		nc.Close()
	}
	waittest.Until(t, "2000 failed handshakes", func() bool { n := s.Counters(); return n.Failed == 2000 && n.Handshakes == 0 })
	if now := descriptors(t); now > before+1 {
		t.Errorf("%d descriptors, %d before", now, before)
	}
	warned(t, s, began, "handshake failed", "peer=tcp://127.0.0.1:", "HTTP", "times=")
	waittest.Until(t, "all messages", func() bool { return s.have() == messages })
	for i, m := range s.got {
		if want := fmt.Sprintf("m%04d", i); m != want {
			t.Fatalf("message %d is %q, want %q", i, m, want)
		}
	}
}

// A peer of libzmq that wants CURVE or PLAIN hangs up and tries again for ever, so
// somebody has to be told, and of what.
func TestPeersThatWantSecurityAreToldOf(t *testing.T) {
	for name, set := range map[string]string{
		"CURVE": "s.curve_publickey, s.curve_secretkey = zmq.curve_keypair(); s.curve_serverkey = zmq.curve_keypair()[0]",
		"PLAIN": "s.plain_username = b'u'; s.plain_password = b'p'",
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, zmq4.Pull, bound(t, "tcp://127.0.0.1:0"))
			began := time.Now()
			zmqtest.Python(t, "s = ctx.socket(zmq.PUSH); "+set+"; s.linger = 0; s.connect(arg[0]); hear()", s.Addresses()[0])
			warned(t, s, began, "handshake failed", "the peer requires mechanism", name)
		})
	}
}

// The old instance leaves alone what the new one has put in its place.
func TestRollingRestart(t *testing.T) {
	folder := t.TempDir()
	path := filepath.Join(folder, "s")
	old := serve(t, zmq4.Pull, bound(t, "ipc://"+path))
	kept := foreign(t, "ipc://"+path, zmq4.Push)
	old.peers(t, 1)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	young := serve(t, zmq4.Pull, bound(t, "ipc://"+path))
	send(t, kept, "of the old one")
	waittest.Until(t, "a message", func() bool { return old.have() == 1 })
	old.end(t)
	if got := entries(t, folder); len(got) != 1 || got[0] != "s" {
		t.Fatalf("after the old one's end there is %q", got)
	}
	zmqtest.Python(t, `
s = ctx.socket(zmq.PUSH)
s.connect(arg[0])
for i in range(10):
    s.send_multipart([b"jobs", b"m%02d" % i])
hear()
`, "ipc://"+path)
	waittest.Until(t, "ten messages", func() bool { return young.have() == 10 })
	if got := old.log.with("level=WARN"); len(got) != 0 {
		t.Errorf("lines of the old one: %q", got)
	}
	young.end(t)
	if got := entries(t, folder); len(got) != 0 {
		t.Errorf("after the young one's end there is %q", got)
	}
}

// A reader with heartbeats keeps its connection to a socket that only sends.
func TestHeartbeatsOfAReader(t *testing.T) {
	t.Parallel()
	s, _, _ := reading(t, zmq4.Push)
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

// A peer that answers PINGs stays, one that does not is closed after three.
func TestHeartbeats(t *testing.T) {
	t.Parallel()
	const interval = time.Second
	s := serve(t, zmq4.Pull, bound(t, "tcp://127.0.0.1:0", func(c *Config) { c.Heartbeat = interval }))
	address := s.Addresses()[0]
	zmqtest.Python(t, `
s = ctx.socket(zmq.PUSH)
s.connect(arg[0])
hear()
`, address)
	s.peers(t, 1)

	began := time.Now()
	silent := foreign(t, address, zmq4.Push)
	s.peers(t, 2)
	if !ends(silent.NetConn(), patience) {
		t.Fatal("a silent peer stays")
	}
	if took := time.Since(began); took < silentIntervals*interval || took > patience/2 {
		t.Errorf("a silent peer was closed after %v, want %v", took, silentIntervals*interval)
	}
	waittest.Until(t, "a line", func() bool {
		return len(s.log.with("level=WARN", "peer=tcp://"+silent.NetConn().LocalAddr().String(), "heartbeat timed out after 3s")) == 1
	})
	waittest.Until(t, "several times that", func() bool { return time.Since(began) > 2*silentIntervals*interval })
	if got := s.Counters(); got.Peers != 1 || got.Dropped != 1 {
		t.Errorf("counters: %+v", got)
	}
}

// A peer of libzmq that sends PINGs keeps its connection.
func TestHeartbeatsOfLibzmq(t *testing.T) {
	t.Parallel()
	s := serve(t, zmq4.Pull, bound(t, "tcp://127.0.0.1:0"))
	p := zmqtest.Python(t, `
from zmq.utils.monitor import recv_monitor_message
s = ctx.socket(zmq.PUSH)
s.setsockopt(zmq.HEARTBEAT_IVL, 500)
s.setsockopt(zmq.HEARTBEAT_TIMEOUT, 4000)
s.setsockopt(zmq.HEARTBEAT_TTL, 4000)
m = s.get_monitor_socket()
s.connect(arg[0])
s.send_multipart([b"jobs", b"m1"])
time.sleep(5.5)
s.send_multipart([b"jobs", b"m2"])
lost = 0
while m.poll(0):
    if recv_monitor_message(m)["event"] == zmq.EVENT_DISCONNECTED:
        lost += 1
say("lost", lost)
hear()
`, s.Addresses()[0])
	p.Expect("lost 0")
	waittest.Until(t, "both messages", func() bool { return s.have() == 2 })
	if got := s.Counters(); got.Accepted != 1 || got.Peers != 1 {
		t.Errorf("counters: %+v", got)
	}
}
