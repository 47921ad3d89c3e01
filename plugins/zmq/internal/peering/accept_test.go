// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

func TestSilentConnectionsKeepNobodyOut(t *testing.T) {
	for _, address := range bindAddresses(t) {
		const many = 100
		s := serve(t, zmq4.Pull, withBind(t, address, func(c *Config) { c.HandshakeTimeout = time.Hour }))
		for range many {
			dialRaw(t, s.Addresses()[0])
		}
		waittest.Until(t, "all handshakes have started", func() bool { return s.Counters().Handshakes == many })
		send(t, dialAs(t, s.Addresses()[0], zmq4.Push), "m1")
		waittest.Until(t, "a message arrives", func() bool { return s.received() == 1 })
		if n := s.Counters().Handshakes; n != many {
			t.Errorf("%s: %d silent connections are left, want %d", address, n, many)
		}
	}
}

func TestSilentConnectionIsClosedAfterHandshakeTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{0: 10 * time.Second, time.Minute: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := piped(t, func(c *Config) { c.HandshakeTimeout = timeout })
			began := time.Now()
			near, silent := zmqtest.Pipe(t)
			s.admit(near)
			if !waitClosed(silent) || time.Since(began) != want {
				t.Errorf("closed after %v, want %v", time.Since(began), want)
			}
			expectWarning(t, s, began, "handshake failed", "deadline")
			if n := s.Counters(); n.Peers != 1 || n.Failed != 1 {
				t.Errorf("counters: %+v", n)
			}
		})
	}
}

// expectWarning waits for a warning that contains all the words. It also checks that such warnings were
// logged at most once a second.
func expectWarning(t *testing.T, s *fixture, since time.Time, words ...string) {
	t.Helper()
	words = append(words, "level=WARN")
	waittest.Until(t, fmt.Sprintf("a line with %q", words), func() bool { return len(s.log.Lines(words...)) > 0 })
	found := s.log.Lines(words...)
	most := int(time.Since(since)/time.Second) + 1
	if len(found) > most {
		t.Errorf("%d lines with %q in %v, want at most %d:\n%s", len(found), words, time.Since(since), most, strings.Join(found, "\n"))
	}
}

// A port probe connects and closes without sending anything.
func TestPortProbesAreNotLogged(t *testing.T) {
	s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0"))
	dialRaw(t, s.Addresses()[0]).Close()
	waittest.Until(t, "a failed handshake", func() bool { return s.Counters().Failed == 1 })
	if got := s.log.Lines("level="); len(got) != 0 {
		t.Errorf("lines: %q", got)
	}
}

func TestMaxPeers(t *testing.T) {
	s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0", func(c *Config) { c.MaxPeers = 3 }))
	address := s.Addresses()[0]
	began := time.Now()
	after := func(d time.Duration) { // sets the age at which handshakes are evicted
		s.slots.mu.Lock()
		defer s.slots.mu.Unlock()
		s.slots.evictAfter = d
	}

	t.Run("the oldest silent connection is evicted after a while", func(t *testing.T) {
		after(time.Hour)
		first := dialRaw(t, address)
		waittest.Until(t, "a handshake", func() bool { return s.Counters().Handshakes == 1 })
		others := []net.Conn{dialRaw(t, address), dialRaw(t, address)}
		waittest.Until(t, "three handshakes", func() bool { return s.Counters().Handshakes == 3 })
		if !waitClosed(dialRaw(t, address)) {
			t.Error("a fourth connection was accepted")
		}
		expectWarning(t, s, began, "max_peers reached", "max_peers=3")
		after(0)
		send(t, dialAs(t, address, zmq4.Push), "m1")
		waittest.Until(t, "a message", func() bool { return s.received() == 1 })
		if !waitClosed(first) {
			t.Error("the oldest silent connection is still there")
		}
		for i, nc := range others {
			if closesWithin(nc, 10*time.Millisecond) {
				t.Errorf("silent connection %d was evicted as well", i+1)
			}
			nc.Close()
		}
	})
	t.Run("connected peers are never evicted", func(t *testing.T) {
		waittest.Until(t, "no connections", func() bool { taken, _ := s.slots.counts(); return taken == 0 })
		there := []*zmtp.Conn{dialAs(t, address, zmq4.Push), dialAs(t, address, zmq4.Push), dialAs(t, address, zmq4.Push)}
		s.peers(t, 3)
		// Wait until the handshake count drops. Until then, a peer could still be evicted.
		waittest.Until(t, "no handshakes", func() bool { return s.Counters().Handshakes == 0 })
		if !waitClosed(dialRaw(t, address)) {
			t.Error("a fourth peer was accepted")
		}
		for _, conn := range there {
			send(t, conn, "more")
		}
		waittest.Until(t, "messages", func() bool { return s.received() == 4 })
		there[0].NetConn().Close()
		waittest.Until(t, "a slot is free", func() bool { taken, _ := s.slots.counts(); return taken == 2 })
		send(t, dialAs(t, address, zmq4.Push), "again")
		waittest.Until(t, "a message of the new peer", func() bool { return s.received() == 5 })
	})
	if got := s.Counters().TooMany; got != 2 {
		t.Errorf("TooMany = %d, want 2", got)
	}
}
