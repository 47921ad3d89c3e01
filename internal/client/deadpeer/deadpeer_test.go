// SPDX-License-Identifier: Apache-2.0

package deadpeer

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

const shortTimeout = 300 * time.Millisecond

func connect(t *testing.T, d *net.Dialer) (client, server net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = d.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if server, err = Listener(l).Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}

func socketOf(conn net.Conn) syscall.RawConn {
	socket, _ := conn.(*net.TCPConn).SyscallConn()
	return socket
}

func writeUntilError(conn net.Conn, timeout time.Duration) (err error) {
	conn.SetDeadline(time.Now().Add(timeout))
	chunk := make([]byte, 1<<16)
	for err == nil {
		_, err = conn.Write(chunk)
	}
	return err
}

func TestPeerThatDoesNotReadKeepsItsConnection(t *testing.T) {
	t.Parallel()
	client, _ := connect(t, new(net.Dialer))
	limitRetransmission(socketOf(client), shortTimeout)
	if err := writeUntilError(client, 5*shortTimeout); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want a write that still waits", err)
	}
}

func TestOnlyDefaultKeepalivesAreReplaced(t *testing.T) {
	dialed, accepted := connect(t, Dialer())
	custom, _ := connect(t, &net.Dialer{KeepAlive: time.Minute})
	Watch(custom)
	for _, tt := range []struct {
		name string
		conn net.Conn
		want int
	}{{"dialed", dialed, 30}, {"accepted", accepted, 30}, {"custom", custom, 60 + 9*15}} {
		s := socketOf(tt.conn)
		if got := option(s, keepAliveIdle) + option(s, keepAliveCount)*option(s, keepAliveInterval); got != tt.want {
			t.Errorf("%s: keepalives take %d s, want %d", tt.name, got, tt.want)
		}
	}
}
