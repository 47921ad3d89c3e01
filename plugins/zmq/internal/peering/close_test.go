// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
)

// Close writes the queued messages before it disconnects, if Linger allows enough time.
func TestCloseLingers(t *testing.T) {
	other := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0"))
	s := serve(t, zmq4.Push, func(c *Config) {
		withConnect(t, other.Addresses()[0])(c)
		c.Linger = time.Hour // Close must return as soon as the peer hangs up
		c.Limits = sendqueue.Limits{Messages: 10_000}
	})
	s.peers(t, 1)
	const messages = 1000
	for i := range messages {
		if !push(s.Peers()[0], fmt.Sprint(i, strings.Repeat("x", 10_000)), ticket(t)) {
			t.Fatalf("no room for message %d", i)
		}
	}
	closed := make(chan error, 1)
	go func() { closed <- s.Close(t.Context()) }()
	if err := waittest.Receive(t, closed); err != nil {
		t.Errorf("Close: %v", err)
	}
	waittest.Until(t, "all messages", func() bool { return other.received() == messages })
	if got := other.log.Lines("level=WARN"); len(got) != 0 {
		t.Errorf("lines: %q", got)
	}
}

func TestCloseWaitsLingerForPeerThatDoesNotRead(t *testing.T) {
	for _, c := range []struct {
		name                  string
		linger, timeout, want time.Duration
	}{
		{"linger", time.Second, time.Hour, time.Second},
		{"context ends first", time.Hour, time.Second, 900 * time.Millisecond},
		{"no linger", 0, time.Hour, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := piped(t, func(x *Config) { x.Linger = c.linger })
				var got []pluginapi.ReceiptStatus
				push(s.Peers()[0], "x", sendqueue.Ticket{Done: func(_ int, r pluginapi.Receipt) { got = append(got, r.Status) }})
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began := time.Now()
				if err := s.Close(ctx); err != nil || time.Since(began) != c.want {
					t.Errorf("Close returned %v after %v, want nil after %v", err, time.Since(began), c.want)
				}
				if len(got) != 1 || got[0] != pluginapi.ReceiptRefused {
					t.Errorf("receipts %v, want one refusal", got)
				}
			})
		})
	}
}

// Close ends pending handshakes and connected peers without logging. It is safe to call concurrently.
func TestCloseEndsHandshakesAndPeers(t *testing.T) {
	before := leaktest.Descriptors(t)
	s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0"))
	shaking, there := dialRaw(t, s.Addresses()[0]), dialAs(t, s.Addresses()[0], zmq4.Push)
	s.peers(t, 1)
	peer := s.Peers()[0]
	waittest.Until(t, "a handshake", func() bool { return s.Counters().Handshakes == 1 })
	var all sync.WaitGroup
	for range 3 {
		all.Go(func() { s.end(t) })
	}
	all.Wait()
	if !waitClosed(shaking) || !waitClosed(there.NetConn()) {
		t.Error("a connection is still open")
	}
	if err := peer.Cause(); !errors.Is(err, ErrClosed) || peer.Context().Err() == nil {
		t.Errorf("the peer's cause = %v, want ErrClosed", err)
	}
	if got := s.log.Lines("level="); len(got) != 0 {
		t.Errorf("lines: %q", got)
	}
	shaking.Close()
	there.NetConn().Close()
	waittest.Until(t, "as many descriptors as before", func() bool { return leaktest.Descriptors(t) <= before })
}

// If Serve never returns, Close gives up at its deadline and reports how many peers are still running.
func TestCloseTimesOutOnABlockedServe(t *testing.T) {
	hold := make(chan struct{})
	s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0", func(c *Config) {
		c.Serve = func(*Peer) error { <-hold; return nil }
	}))
	dialAs(t, s.Addresses()[0], zmq4.Push)
	s.peers(t, 1)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := s.Close(ctx); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "1 peer") {
		t.Errorf("Close: %v", err)
	}
	close(hold)
}

// A protocol violation is logged with the peer's address. A normal disconnect is not logged.
func TestOnlyAbnormalDisconnectsAreLogged(t *testing.T) {
	s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0"))
	left := dialAs(t, s.Addresses()[0], zmq4.Push)
	s.peers(t, 1)
	left.NetConn().Close()
	s.peers(t, 0)
	if got := s.log.Lines("level="); len(got) != 0 {
		t.Errorf("lines: %q", got)
	}
	bad := dialAs(t, s.Addresses()[0], zmq4.Push)
	s.peers(t, 1)
	if _, err := bad.NetConn().Write([]byte{0x02, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}); err != nil { // an oversized frame
		t.Fatal(err)
	}
	if !waitClosed(bad.NetConn()) {
		t.Error("the connection is still open")
	}
	waittest.Until(t, "a line", func() bool {
		return len(s.log.Lines("level=WARN", "peer=tcp://"+bad.NetConn().LocalAddr().String(), "limit")) == 1
	})
	if got := s.Counters(); got.Dropped != 1 {
		t.Errorf("counters: %+v", got)
	}
}

// HungUp detects a disconnect even while the peer's last message is unread.
func TestHungUp(t *testing.T) {
	for _, address := range bindAddresses(t) {
		hold := make(chan struct{})
		s := serve(t, zmq4.Router, withBind(t, address, func(c *Config) {
			c.Serve = func(p *Peer) error { <-hold; return nil }
		}))
		conn := dialAs(t, s.Addresses()[0], zmq4.Dealer)
		s.peers(t, 1)
		peer := s.Peers()[0]
		send(t, conn, "unread")
		if peer.HungUp() {
			t.Errorf("%s: HungUp = true for a connected peer", address)
		}
		conn.NetConn().Close()
		waittest.Until(t, "HungUp is true", peer.HungUp)
		peer.Close(nil)
		if !peer.HungUp() {
			t.Errorf("%s: HungUp = false for a closed peer", address)
		}
		close(hold)
	}
}

func TestHandshakeThatCompletesDuringCloseIsDropped(t *testing.T) {
	s := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:0"))
	s.Peering.mu.Lock()
	s.closing = true
	s.Peering.mu.Unlock()
	conn := dialAs(t, s.Addresses()[0], zmq4.Push)
	if !waitClosed(conn.NetConn()) {
		t.Error("the connection is still open")
	}
	waittest.Until(t, "all slots are free", func() bool { taken, _ := s.slots.counts(); return taken == 0 })
	if got := s.Counters(); got.Peers != 0 || got.Attached != 0 {
		t.Errorf("counters: %+v", got)
	}
}
