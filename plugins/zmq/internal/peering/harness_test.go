// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/interop/zmqtest"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/internal/sendqueue"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// fixture is a Peering that records the messages of its peers.
type fixture struct {
	*Peering
	log *logtest.Log

	mu   sync.Mutex
	got  []string // the last frame of each message, in order of arrival
	left []error  // the error that ended each peer
	link []string
}

// serve starts a Peering that records incoming messages. change may be nil.
func serve(t *testing.T, typ zmq4.SocketType, change func(*Config)) *fixture {
	t.Helper()
	s := &fixture{log: &logtest.Log{}}
	p, err := Start(t.Context(), s.config(typ, change))
	if err != nil {
		t.Fatal(err)
	}
	s.Peering = p
	t.Cleanup(func() { s.end(t) })
	return s
}

// config returns the Config that tests share.
func (s *fixture) config(typ zmq4.SocketType, change func(*Config)) Config {
	c := Config{
		Handshake: zmtp.Options{Type: typ, MaxMessage: 1 << 20},
		Log:       slog.New(slog.NewTextHandler(s.log, nil)),
		Serve:     s.read,
		OnLink: func(up bool, reason string) {
			s.mu.Lock()
			s.link = append(s.link, fmt.Sprint(up, " ", reason))
			s.mu.Unlock()
		},
	}
	if change != nil {
		change(&c)
	}
	return c
}

// withBind returns a Config change that binds to text.
func withBind(t *testing.T, text string, more ...func(*Config)) func(*Config) {
	t.Helper()
	a, err := ParseAddress(text, true)
	if err != nil {
		t.Fatal(err)
	}
	return func(c *Config) {
		c.Bind = &a
		for _, change := range more {
			change(c)
		}
	}
}

// withConnect returns a Config change that dials addresses.
func withConnect(t *testing.T, addresses ...string) func(*Config) {
	t.Helper()
	return func(c *Config) {
		for _, text := range addresses {
			a, err := ParseAddress(text, false)
			if err != nil {
				t.Fatal(err)
			}
			c.Connect = append(c.Connect, a)
		}
	}
}

// read is the fixture's Config.Serve callback. It records a peer's messages until the peer disconnects.
func (s *fixture) read(p *Peer) error {
	err := p.Read(func(f *zmtp.Frames) error {
		if f.Command == "" {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.got = append(s.got, string(f.List[len(f.List)-1]))
		}
		return nil
	}, func() {})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left = append(s.left, err)
	return err
}

// received returns the number of received messages.
func (s *fixture) received() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.got)
}

// links returns the states passed to OnLink.
func (s *fixture) links() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.link...)
}

// peers waits until exactly n peers are connected.
func (s *fixture) peers(t *testing.T, n int) {
	t.Helper()
	waittest.Until(t, fmt.Sprintf("%d peers", n), func() bool { return s.Counters().Peers == n })
}

// end closes the Peering. It may be called repeatedly.
func (s *fixture) end(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	if err := s.Close(ctx); err != nil {
		t.Errorf("Close: %v", err)
	}
}

// dialRaw dials an address without a handshake.
func dialRaw(t *testing.T, text string) net.Conn {
	t.Helper()
	a, err := ParseAddress(text, false)
	if err != nil {
		t.Fatal(err)
	}
	network, address := a.netArgs()
	nc, err := net.Dial(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return nc
}

// dialAs dials an address and performs the handshake as socket type typ.
func dialAs(t *testing.T, text string, typ zmq4.SocketType) *zmtp.Conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	conn, err := zmtp.Open(ctx, dialRaw(t, text), zmtp.Options{Type: typ, MaxMessage: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// send writes a message of two frames.
func send(t *testing.T, conn *zmtp.Conn, payload string) {
	t.Helper()
	b := zmtp.AppendFrame(zmtp.AppendFrame(nil, []byte("jobs"), true), []byte(payload), false)
	if _, err := conn.NetConn().Write(b); err != nil {
		t.Fatal(err)
	}
}

// waitClosed reads until the other side closes the connection, and reports whether it did.
func waitClosed(nc net.Conn) bool { return closesWithin(nc, waittest.Timeout) }

func closesWithin(nc net.Conn, within time.Duration) bool {
	_ = nc.SetReadDeadline(time.Now().Add(within))
	b := make([]byte, 4096)
	for {
		if _, err := nc.Read(b); err != nil {
			return !errors.Is(err, os.ErrDeadlineExceeded)
		}
	}
}

// push queues a message for a peer.
func push(p *Peer, payload string, t sendqueue.Ticket) bool {
	return p.Out.Push(&core.Message{Name: "jobs", Payload: []byte(payload)}, "jobs", nil, t)
}

// startFault returns the fault of a Start that must fail.
func startFault(t *testing.T, change func(*Config)) *core.Fault {
	t.Helper()
	s := &fixture{log: &logtest.Log{}}
	p, err := Start(t.Context(), s.config(zmq4.Pull, change))
	if err == nil {
		_ = p.Close(context.Background())
		t.Fatal("Start succeeded, want an error")
	}
	var f *core.Fault
	if !errors.As(err, &f) {
		t.Fatalf("Start failed with %T: %v, want a Fault", err, err)
	}
	if len(f.Diagnostics) != 1 || f.Diagnostics[0].Path != "bind" || f.Diagnostics[0].Fix == "" {
		t.Errorf("the fault does not name the field and a fix: %+v", f)
	}
	return f
}

// ticket returns a ticket that fails the test unless its message is confirmed.
func ticket(t *testing.T) sendqueue.Ticket {
	return sendqueue.Ticket{Done: func(_ int, r pluginapi.Receipt) {
		if r.Status != pluginapi.ReceiptConfirmed {
			t.Errorf("a message was not sent: %+v", r)
		}
	}}
}

// piped accepts a PULL peer over an in-memory connection, for tests in a synctest bubble.
func piped(t *testing.T, change func(*Config)) (*fixture, *zmtp.Conn) {
	t.Helper()
	s := serve(t, zmq4.Push, change)
	near, far := zmqtest.Pipe(t)
	s.admit(near)
	conn, err := zmtp.Open(t.Context(), far, zmtp.Options{Type: zmq4.Pull, MaxMessage: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return s, conn
}
