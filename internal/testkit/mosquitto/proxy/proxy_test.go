// SPDX-License-Identifier: Apache-2.0

//go:build integration

package proxy_test

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var (
	ping    = []byte{0xc0, 0}
	publish = []byte{0x32, 9, 0, 1, 't', 0, 1, 0, 'x', 'y', 'z'}
)

// start returns a proxy, and the MQTT 5 CONNECT of a client "c" with a clean session.
func start(t *testing.T) (b *mosquitto.Broker, p *proxy.Proxy, connect []byte) {
	t.Helper()
	b = shared.For(t)
	id := b.Name("c")
	connect = append([]byte{0x10, byte(13 + len(id)), 0, 4, 'M', 'Q', 'T', 'T', 5, 2, 0, 60, 0, 0, byte(len(id))}, id...)
	return b, proxy.Start(t, b.Address()), connect
}

// dial connects through the proxy.
func dial(t *testing.T, p *proxy.Proxy) net.Conn {
	t.Helper()
	nc, err := new(net.Dialer).DialContext(t.Context(), "tcp4", p.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	if err := nc.SetDeadline(time.Now().Add(waittest.Timeout)); err != nil {
		t.Fatal(err)
	}
	return nc
}

// exchange writes a packet and checks the first byte of the response.
func exchange(t *testing.T, nc net.Conn, packet []byte, want byte) {
	t.Helper()
	if _, err := nc.Write(packet); err != nil {
		t.Fatal(err)
	}
	if got := answer(t, nc); got != want {
		t.Fatalf("got a response of type %#x, want %#x", got, want)
	}
}

func answer(t *testing.T, nc net.Conn) byte {
	t.Helper()
	head := make([]byte, 2)
	if _, err := io.ReadFull(nc, head); err != nil {
		t.Fatal(err)
	}
	if _, err := io.CopyN(io.Discard, nc, int64(head[1])); err != nil {
		t.Fatal(err)
	}
	return head[0]
}

// expectClosed checks that the connection is closed by the other end.
func expectClosed(t *testing.T, nc net.Conn) {
	t.Helper()
	if n, err := nc.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("read %d, %v", n, err)
	}
}

func TestCounts(t *testing.T) {
	_, p, connect := start(t)
	nc := dial(t, p)
	exchange(t, nc, connect, 0x20)
	exchange(t, nc, ping, 0xd0)
	exchange(t, nc, ping, 0xd0)
	p.Await(proxy.ToClient, proxy.Pingresp, 2)
	if c, pings := p.Count(proxy.ToServer, proxy.Connect), p.Count(proxy.ToServer, proxy.Pingreq); c != 1 || pings != 2 {
		t.Errorf("%d CONNECT, %d PINGREQ", c, pings)
	}
	p.Cut()
	expectClosed(t, nc)
	exchange(t, dial(t, p), connect, 0x20)
	if p.Accepted() != 2 {
		t.Errorf("%d connections", p.Accepted())
	}
	p.AwaitThat("one connection is open", func() bool { return p.Open() == 1 })
}

func TestCutAt(t *testing.T) {
	for name, tt := range map[string]struct {
		at      proxy.CutPoint
		arrives int
	}{"after": {proxy.After, 1}, "before": {proxy.Before, 0}, "inside": {proxy.Inside, 0}} {
		t.Run(name, func(t *testing.T) {
			b, p, connect := start(t)
			nc := dial(t, p)
			exchange(t, nc, connect, 0x20)
			p.CutAt(proxy.ToServer, proxy.Publish, 2, tt.at)
			exchange(t, nc, publish, 0x40)
			if _, err := nc.Write(publish); err != nil {
				t.Fatal(err)
			}
			b.Await(1, "Client c ", "connect") // Mosquitto logs "closed its connection" or "disconnected"
			if got := len(b.Lines("Received PUBLISH from c")); got != 1+tt.arrives {
				t.Errorf("%d messages have arrived", got)
			}
			if got := p.Count(proxy.ToServer, proxy.Publish); got != 1+tt.arrives {
				t.Errorf("%d messages have passed", got)
			}
		})
	}
}

func TestStall(t *testing.T) {
	_, p, connect := start(t)
	nc := dial(t, p)
	exchange(t, nc, connect, 0x20)
	p.Stall()
	if _, err := nc.Write(ping); err != nil {
		t.Fatal(err)
	}
	_ = nc.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if n, err := nc.Read(make([]byte, 1)); n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("read %d, %v", n, err)
	}
	_ = nc.SetReadDeadline(time.Now().Add(waittest.Timeout))
	p.Resume()
	if got := answer(t, nc); got != 0xd0 {
		t.Errorf("got a response of type %#x, want PINGRESP", got)
	}
}

func TestRefuse(t *testing.T) {
	_, p, connect := start(t)
	p.Refuse()
	expectClosed(t, dial(t, p))
	p.Resume()
	exchange(t, dial(t, p), connect, 0x20)
}
