// SPDX-License-Identifier: Apache-2.0

package zmtp_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/internal/testkit/filetest"
	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const mib = 1 << 20

// pair returns both ends of a TCP connection.
func pair(t testing.TB) (a, b net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	a, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	b, err = l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []net.Conn{a, b} {
		_ = c.SetDeadline(time.Now().Add(waittest.Timeout))
	}
	t.Cleanup(func() { _, _ = a.Close(), b.Close() })
	return a, b
}

// open performs the handshake on nc, with a timeout.
func open(nc net.Conn, o zmtp.Options) (*zmtp.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waittest.Timeout)
	defer cancel()
	if o.MaxMessage == 0 {
		o.MaxMessage = mib
	}
	return zmtp.Open(ctx, nc, o)
}

// openPair returns both ends of a connection after the handshake.
func openPair(t testing.TB, own, other zmtp.Options) (a, b *zmtp.Conn) {
	t.Helper()
	na, nb := pair(t)
	done := make(chan error, 1)
	go func() {
		var err error
		b, err = open(nb, other)
		done <- err
	}()
	a, err := open(na, own)
	if err := errors.Join(err, <-done); err != nil {
		t.Fatal(err)
	}
	return a, b
}

// openAgainst performs a handshake with a peer that sends fixed bytes. If the ends flag is true, the peer
// then half-closes. The results include the bytes that the peer read.
func openAgainst(t *testing.T, send []byte, ends bool, o zmtp.Options) (c *zmtp.Conn, received []byte, err error) {
	t.Helper()
	ours, peer := pair(t)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = peer.Write(send)
		if ends {
			_ = peer.(*net.TCPConn).CloseWrite()
		}
		received, _ = io.ReadAll(peer)
	}()
	c, err = open(ours, o)
	if err == nil {
		_ = ours.(*net.TCPConn).CloseWrite()
	}
	<-done
	return c, received, err
}

// next reads the next message or command into f.
func next(r *zmtp.Reader, f *zmtp.Frames) error {
	for {
		if ok, err := r.Next(f); ok || err != nil {
			return err
		}
		if err := r.Fill(); err != nil {
			return err
		}
	}
}

// sample returns the bytes that one side of a recorded RustStream connection sent.
func sample(t testing.TB, side string) []byte {
	t.Helper()
	return filetest.Read(t, filepath.Join("testdata", "sample-"+side+".bin"))
}

// hello returns a greeting and a READY. properties alternates names and values.
func hello(properties ...string) []byte {
	return append(greeting(3, 0, "NULL"), command("READY"+metadata(properties...))...)
}

func greeting(major, minor byte, mechanism string) []byte {
	b := make([]byte, 64)
	b[0], b[9], b[10], b[11] = 0xff, 0x7f, major, minor
	copy(b[12:32], mechanism)
	return b
}

func metadata(properties ...string) string {
	var b bytes.Buffer
	for i := 0; i < len(properties); i += 2 {
		name, value := properties[i], properties[i+1]
		b.WriteByte(byte(len(name)))
		b.WriteString(name)
		b.Write([]byte{byte(len(value) >> 24), byte(len(value) >> 16), byte(len(value) >> 8), byte(len(value))})
		b.WriteString(value)
	}
	return b.String()
}

// command encodes a command frame. The body must start with a five-letter name.
func command(body string) []byte {
	b := append([]byte{5}, body...)
	if len(b) <= 255 {
		return append([]byte{4, byte(len(b))}, b...)
	}
	return append([]byte{6, 0, 0, 0, 0, 0, 0, byte(len(b) >> 8), byte(len(b))}, b...)
}

// socketTypes maps each socket type to a compatible one.
var socketTypes = map[zmq4.SocketType]zmq4.SocketType{
	zmq4.Push: zmq4.Pull, zmq4.Pull: zmq4.Push, zmq4.Pub: zmq4.Sub, zmq4.Sub: zmq4.Pub,
	zmq4.Dealer: zmq4.Router, zmq4.Router: zmq4.Dealer, zmq4.Req: zmq4.Rep, zmq4.Rep: zmq4.Req,
	zmq4.XPub: zmq4.XSub, zmq4.XSub: zmq4.XPub, zmq4.Pair: zmq4.Pair,
}
