// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/waittest"

	"github.com/longshore-go/longshore/plugins/zmq/internal/outq"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// What a PING asks for: the PONG with its context, and the end of the connection
// when nothing follows.
func TestPingsOfPeers(t *testing.T) {
	s := serve(t, zmq4.Pull, bound(t, "tcp://127.0.0.1:0"))
	conn := foreign(t, s.Addresses()[0], zmq4.Push)
	s.peers(t, 1)
	const ttl = 300 * time.Millisecond
	began := time.Now()
	if _, err := conn.NetConn().Write(zmtp.AppendPing(nil, ttl, []byte("context"))); err != nil {
		t.Fatal(err)
	}
	var f zmtp.Frames
	for ok := false; !ok; {
		if err := conn.Reader().Fill(); err != nil {
			t.Fatal(err)
		}
		var err error
		if ok, err = conn.Reader().Next(&f); err != nil {
			t.Fatal(err)
		}
	}
	if f.Command != zmtp.CommandPong || string(f.Body) != "context" {
		t.Errorf("the answer is %q %q", f.Command, f.Body)
	}
	if !ends(conn.NetConn(), patience) {
		t.Fatal("the connection stays beyond its time to live")
	}
	if took := time.Since(began); took < ttl || took > patience/2 {
		t.Errorf("it ended after %v, want %v", took, ttl)
	}

	bad := foreign(t, s.Addresses()[0], zmq4.Push)
	if _, err := bad.NetConn().Write(zmtp.AppendPing(nil, ttl, make([]byte, zmtp.MaxContext+1))); err != nil {
		t.Fatal(err)
	}
	if !ends(bad.NetConn(), patience) {
		t.Error("a PING that is none is taken")
	}
}

// A reader that is held back is no reason to close a peer whose bytes wait.
func TestHeldBackReadersDoNotMakePeersSilent(t *testing.T) {
	const interval = 50 * time.Millisecond
	hold := make(chan struct{})
	var s *served
	s = serve(t, zmq4.Pull, bound(t, "ipc://"+t.TempDir()+"/s", func(c *Config) {
		c.Heartbeat = interval
		c.Serve = func(p *Peer) error {
			<-hold
			return s.read(p)
		}
	}))
	conn := foreign(t, s.Addresses()[0], zmq4.Push)
	send(t, conn, "m1") // at once, because the heartbeat timeout is already running
	s.peers(t, 1)
	began := time.Now()
	waittest.Until(t, "several times the limit", func() bool { return time.Since(began) > 5*silentIntervals*interval })
	close(hold)
	waittest.Until(t, "the message", func() bool { return s.have() == 1 })
	if !ends(conn.NetConn(), patience) {
		t.Error("the peer stays although it is silent and read")
	}
}

func TestHeartbeatTimeoutExcludesBacklogAndOwnPause(t *testing.T) {
	s := serve(t, zmq4.Push, bound(t, "tcp://127.0.0.1:0"))
	foreign(t, s.Addresses()[0], zmq4.Pull)
	s.peers(t, 1)
	peer, now := s.Peers()[0], time.Now()
	w := watched{pinged: now, probed: now.Add(time.Hour)} // no TCP probes
	timesOut := func(looks int, step time.Duration) bool {
		for range looks {
			now = now.Add(step)
			if _, err := w.look(peer, time.Second, dials(nil), now); err != nil {
				return true
			}
		}
		return false
	}
	if timesOut(1, time.Minute) {
		t.Error("timed out after our own pause")
	}
	push(peer, "x", outq.Ticket{})
	waittest.Until(t, "it is written", func() bool { n, _ := peer.Out.Depth(); return n == 0 })
	if timesOut(10, time.Second) {
		t.Error("timed out with an unread message")
	}
	peer.Pong(binary.AppendUvarint(nil, peer.Out.Written()))
	if !timesOut(silentIntervals, time.Second) {
		t.Error("no timeout after it has read everything")
	}
}

func TestUnansweredIsJudgedOverTime(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	type look struct {
		at          time.Duration // since the beginning
		age         time.Duration
		outstanding bool
	}
	for _, c := range []struct {
		name  string
		looks []look
		want  bool
	}{
		{"dead", []look{{0, 0, true}, {10, 10, true}, {20, 20, true}, {30, 30, true}}, true},
		{"sent after a long pause", []look{{0, 3600, true}, {10, 2, false}, {20, 12, false}}, false},
		{"busy", []look{{0, 1, true}, {10, 1, true}, {20, 1, true}, {30, 0, true}, {40, 1, true}}, false},
		{"one answer between", []look{{0, 9, true}, {10, 19, true}, {20, 5, true}, {30, 15, true}, {40, 25, true}}, false},
		{"one answer, then dead", []look{{0, 9, true}, {10, 5, true}, {20, 15, true}, {30, 25, true}, {40, 35, true}}, true},
	} {
		var w watched
		got := false
		for _, l := range c.looks {
			got = w.isStuck(l.age*time.Second, l.outstanding, unansweredLimit, now.Add(l.at*time.Second))
		}
		if got != c.want {
			t.Errorf("%s: %t, want %t", c.name, got, c.want)
		}
	}
}

// A peer that does not read is not taken for a dead machine, however long its
// window is closed.
func TestPeersThatDoNotReadStay(t *testing.T) {
	t.Parallel()
	s := serve(t, zmq4.Push, bound(t, "tcp://127.0.0.1:0"))
	conn := foreign(t, s.Addresses()[0], zmq4.Pull)
	s.peers(t, 1)
	peer := s.Peers()[0]
	for push(peer, strings.Repeat("x", 1<<20), outq.Ticket{}) {
	}
	began := time.Now()
	waittest.Until(t, "its window is closed", func() bool { return time.Since(began) > 3*time.Second })
	for range 100 {
		if age, outstanding := unanswered(peer.Conn.NetConn()); outstanding && age > time.Second {
			t.Fatalf("nothing is acknowledged for %v", age)
		}
	}
	if peer.HungUp() {
		t.Error("it has hung up")
	}
	conn.NetConn().Close()
	s.peers(t, 0)
}
