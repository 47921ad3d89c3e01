// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// ping returns a PING command with a TTL in tenths of a second, as RFC 37 encodes it.
func ping(tenths byte, context string) string {
	return string([]byte{4, byte(7 + len(context))}) + "\x04PING" + string([]byte{0, tenths}) + context
}

func expectRaw(t *testing.T, conn *zmtp.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(conn.NetConn(), got); err != nil || string(got) != want {
		t.Fatalf("got %q, %v, want %q", got, err, want)
	}
}

func TestSilentPeerIsClosedAfterItsTTLOrThreeHeartbeats(t *testing.T) {
	for _, c := range []struct {
		name            string
		tenths          byte
		heartbeat, want time.Duration
	}{
		{"TTL", 3, 0, 300 * time.Millisecond},
		{"heartbeat", 0, time.Second, 3 * time.Second},
		{"shorter TTL", 25, time.Second, 2500 * time.Millisecond},
		{"longer TTL", 50, time.Second, 3 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, conn := piped(t, func(x *Config) { x.Heartbeat = c.heartbeat })
				writeRaw(t, conn, ping(c.tenths, "context"))
				expectRaw(t, conn, "\x04\x0c\x04PONGcontext")
				time.Sleep(c.want - time.Millisecond)
				send(t, conn, "restarts the timeout")
				began := time.Now()
				if !waitClosed(conn.NetConn()) || time.Since(began) != c.want {
					t.Errorf("closed after %v, want %v", time.Since(began), c.want)
				}
				expectWarning(t, s, began, "heartbeat timed out after "+c.want.String())
			})
		})
	}
}

func TestSilentPeerStaysByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, conn := piped(t, nil)
		writeRaw(t, conn, ping(0, ""))
		if closesWithin(conn.NetConn(), 24*time.Hour) {
			t.Error("closed without a TTL or a heartbeat")
		}
	})
}

func TestPingsGoOutEveryHeartbeatWithTTLOfThree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, conn := piped(t, func(c *Config) { c.Heartbeat = 2 * time.Second })
		for range 10 {
			began := time.Now()
			expectRaw(t, conn, ping(60, "\x00"))
			if got := time.Since(began); got != 2*time.Second {
				t.Fatalf("PING after %v, want 2s", got)
			}
			writeRaw(t, conn, "\x04\x06\x04PONG\x00")
		}
	})
}

func TestPeerWithUnreadBytesDoesNotTimeOut(t *testing.T) {
	s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0", func(c *Config) {
		c.Serve = func(p *Peer) error { <-p.Context().Done(); return nil }
	}))
	conn := dialAs(t, s.Addresses()[0], zmq4.Push)
	s.peers(t, 1)
	peer := s.Peers()[0]
	send(t, conn, "m1")
	waittest.Until(t, "the bytes arrive", func() bool { return unreadBytes(peer.Conn.NetConn()) > 0 })
	w := newWatch(peer)
	if w.timesOut(10, time.Second) {
		t.Error("timed out with unread bytes")
	}
	if err := peer.Conn.Reader().Fill(); err != nil {
		t.Fatal(err)
	}
	defer peer.Conn.Reader().Close()
	if !w.timesOut(maxMissedHeartbeats, time.Second) {
		t.Error("no timeout after the bytes were read")
	}
}

// watch runs the heartbeat checks on a peer, with a one-second interval and a clock that the test advances.
type watch struct {
	watchState
	peer *Peer
	now  time.Time
}

func newWatch(peer *Peer) *watch {
	now := time.Now()
	return &watch{watchState{lastPing: now, lastProbe: now.Add(time.Hour)}, peer, now} // a lastProbe in the future disables the TCP checks
}

func (w *watch) timesOut(looks int, step time.Duration) bool {
	for range looks {
		w.now = w.now.Add(step)
		if _, err := w.check(w.peer, time.Second, tcpProbing{}, w.now); err != nil {
			return true
		}
	}
	return false
}

func TestHeartbeatTimeoutExcludesBacklogAndOwnPause(t *testing.T) {
	s := serve(t, zmq4.Push, withBind(t, "tcp://127.0.0.1:0"))
	dialAs(t, s.Addresses()[0], zmq4.Pull)
	s.peers(t, 1)
	peer := s.Peers()[0]
	w := newWatch(peer)
	if w.timesOut(1, time.Minute) {
		t.Error("timed out after our own pause")
	}
	push(peer, "x", sendqueue.Ticket{})
	waittest.Until(t, "the message is written", func() bool { n, _ := peer.Out.Depth(); return n == 0 })
	if w.timesOut(10, time.Second) {
		t.Error("timed out with an unread message")
	}
	peer.HandlePong(binary.AppendUvarint(nil, peer.Out.Written()))
	if !w.timesOut(maxMissedHeartbeats, time.Second) {
		t.Error("no timeout after it has read everything")
	}
}

func TestMissingTCPAcksAreJudgedOverSeveralChecks(t *testing.T) {
	t.Parallel()
	now := time.Unix(1000, 0)
	type look struct {
		at          time.Duration // when the check runs, relative to the first one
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
		var w watchState
		got := false
		for _, l := range c.looks {
			got = w.isStuck(l.age*time.Second, l.outstanding, ackTimeout, now.Add(l.at*time.Second))
		}
		if got != c.want {
			t.Errorf("%s: %t, want %t", c.name, got, c.want)
		}
	}
}

// A peer that does not read is not mistaken for a dead machine, however long its TCP window stays closed.
func TestPeersThatDoNotReadStay(t *testing.T) {
	t.Parallel()
	s := serve(t, zmq4.Push, withBind(t, "tcp://127.0.0.1:0"))
	conn := dialAs(t, s.Addresses()[0], zmq4.Pull)
	s.peers(t, 1)
	peer := s.Peers()[0]
	for push(peer, strings.Repeat("x", 1<<20), sendqueue.Ticket{}) {
	}
	time.Sleep(3 * time.Second) // real time, so that the kernel's window probes back off to over a second
	for range 100 {
		if age, outstanding := lastAckAge(peer.Conn.NetConn()); outstanding && age > time.Second {
			t.Fatalf("nothing is acknowledged for %v", age)
		}
	}
	if peer.HungUp() {
		t.Error("HungUp = true for a connected peer")
	}
	conn.NetConn().Close()
	s.peers(t, 0)
}
