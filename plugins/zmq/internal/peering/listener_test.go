// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// A port that the system chose is reported, and reused after a restart.
func TestChosenPortsAreKept(t *testing.T) {
	first := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:*"))
	if _, port, _ := strings.Cut(first.Addresses()[0], "127.0.0.1:"); port == "0" || string(first.Resume()) != "zmq 1 port "+port {
		t.Fatalf("addresses = %s, resume state = %q", first.Addresses(), first.Resume())
	}

	port := freeport.Hold(t) // use a reserved port, since another process could take the first listener's
	address, resume := fmt.Sprint("tcp://127.0.0.1:", port), fmt.Append(nil, "zmq 1 port ", port)
	again := func(c *Config) { c.Resume = resume }
	second := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:*", again))
	if got := second.Addresses()[0]; got != address {
		t.Errorf("address after a restart = %s, want %s", got, address)
	}
	if got := second.Resume(); string(got) != string(resume) {
		t.Errorf("resume state after a restart = %q, want %q", got, resume)
	}
	if got := second.log.Lines("level=WARN"); len(got) != 0 {
		t.Errorf("lines: %q", got)
	}

	third := serve(t, zmq4.Pull, withBind(t, "tcp://127.0.0.1:*", again)) // the second listener still has the port
	other := third.Addresses()[0]
	if other == address {
		t.Errorf("two listeners share %s", address)
	}
	if got := third.log.Lines("level=WARN", "port changed", address, other); len(got) != 1 {
		t.Errorf("%d warnings about the changed port, want 1", len(got))
	}
	if got := third.Resume(); string(got) == string(resume) {
		t.Errorf("resume state = %q, which still names the port in use", got)
	}
	for _, s := range []*fixture{second, third} {
		send(t, dialAs(t, s.Addresses()[0], zmq4.Push), "m1")
		waittest.Until(t, "a message", func() bool { return s.received() == 1 })
	}
}

func TestInvalidResumeStateIsIgnored(t *testing.T) {
	for _, resume := range []string{"", "zmq 1 port", "zmq 1 port 70000", "zmq 1 port -1", "\x00\xff", "mqtt 7"} {
		if got := previousPort([]byte(resume)); got != 0 {
			t.Errorf("previousPort(%q): %d", resume, got)
		}
	}
}

// An explicit port is bound as given, or Start fails. It has no resume state, and Close frees it.
func TestExplicitPortIsNeverChanged(t *testing.T) {
	place := fmt.Sprintf("127.0.0.1:%d", freeport.Hold(t))
	l, err := net.Listen("tcp", place)
	if err != nil {
		t.Fatal(err)
	}
	address := "tcp://" + place
	f := startFault(t, withBind(t, address, func(c *Config) { c.Resume = []byte("zmq 1 port 1") }))
	if f.Code != core.FaultConflict || !strings.Contains(f.Message, address) {
		t.Errorf("the fault is %d: %v", f.Code, f)
	}
	l.Close()
	s := serve(t, zmq4.Pull, withBind(t, address))
	if got := s.Addresses(); len(got) != 1 || got[0] != address || s.Resume() != nil {
		t.Errorf("addresses = %q, resume state = %q", got, s.Resume())
	}
	s.end(t)
	if l, err = net.Listen("tcp", strings.TrimPrefix(address, "tcp://")); err != nil {
		t.Errorf("the port is not free after Close: %v", err)
	} else {
		l.Close()
	}
}

func TestBindToNonLocalAddressIsRefused(t *testing.T) {
	for _, c := range []struct {
		address string
		want    core.FaultCode
	}{
		{"tcp://192.0.2.1:0", core.FaultInvalid},         // an address reserved for documentation (RFC 5737), so never local
		{"tcp://nowhere..invalid:0", core.FaultNotFound}, // the empty label fails without a DNS query
	} {
		f := startFault(t, withBind(t, c.address))
		if f.Code != c.want || !strings.Contains(f.Message, c.address) {
			t.Errorf("%s: the fault is %d, want %d: %v", c.address, f.Code, c.want, f)
		}
	}
}

// A wildcard address is reported as "*", with the chosen port.
func TestAllInterfaces(t *testing.T) {
	s := serve(t, zmq4.Pull, withBind(t, "tcp://*:0"))
	address := s.Addresses()[0]
	if !strings.HasPrefix(address, "tcp://*:") || strings.HasSuffix(address, ":0") {
		t.Fatalf("it listens on %s", address)
	}
	send(t, dialAs(t, strings.Replace(address, "*", "127.0.0.1", 1), zmq4.Push), "m1")
	waittest.Until(t, "a message", func() bool { return s.received() == 1 })
}

// StopListening refuses new connections and ends pending handshakes. Connected peers stay.
func TestStopListening(t *testing.T) {
	for _, address := range bindAddresses(t) {
		s := serve(t, zmq4.Pull, withBind(t, address))
		conn := dialAs(t, s.Addresses()[0], zmq4.Push)
		s.peers(t, 1)
		shaking := dialRaw(t, s.Addresses()[0])
		waittest.Until(t, "a handshake", func() bool { return s.Counters().Handshakes == 1 })
		s.StopListening()
		s.StopListening()
		if !waitClosed(shaking) {
			t.Errorf("%s: a pending handshake was not closed", address)
		}
		a, _ := ParseAddress(s.Addresses()[0], false)
		if nc, err := dial(t.Context(), a); err == nil {
			nc.Close()
			t.Errorf("%s: still accepting connections", address)
		}
		send(t, conn, "m1")
		waittest.Until(t, "a message", func() bool { return s.received() == 1 })
		if got := s.log.Lines("level=WARN"); len(got) != 0 {
			t.Errorf("%s: lines: %q", address, got)
		}
	}
}

// Start must not leak goroutines if its context is already canceled. TestMain checks for leaks.
func TestStartUnderACanceledContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	s := &fixture{log: &logtest.Log{}}
	p, err := Start(ctx, s.config(zmq4.Pull, withBind(t, "tcp://localhost:0")))
	if err == nil {
		s.Peering = p
		s.end(t)
	}
}
