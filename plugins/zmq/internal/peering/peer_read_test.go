// SPDX-License-Identifier: Apache-2.0

package peering

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/go-zeromq/zmq4"

	"github.com/longshore-go/longshore/plugins/zmq/internal/zmtp"
)

// listenAndRead starts a listener. The events channel receives each message and command that is read, and
// the ended channel receives each peer's final error.
func listenAndRead(t *testing.T, own zmq4.SocketType) (s *fixture, events chan string, ended chan error) {
	events, ended = make(chan string, 100), make(chan error, 100)
	handle := func(f *zmtp.Frames) error {
		if f.Command != "" {
			events <- f.Command
			return nil
		}
		events <- fmt.Sprintf("%s", f.List)
		if string(f.List[0]) == "bad" {
			return errors.New("bad")
		}
		return nil
	}
	return serve(t, own, withBind(t, "tcp://127.0.0.1:0", func(c *Config) {
		c.Serve = func(p *Peer) error {
			err := p.Read(handle, func() { events <- "filled" })
			ended <- err
			return err
		}
	})), events, ended
}

func writeRaw(t *testing.T, conn *zmtp.Conn, raw string) {
	t.Helper()
	if _, err := conn.NetConn().Write([]byte(raw)); err != nil {
		t.Fatal(err)
	}
}

func TestReadReturnsWhyThePeerEnded(t *testing.T) {
	s, _, ended := listenAndRead(t, zmq4.Push)
	address := s.Addresses()[0]
	dialAs(t, address, zmq4.Pull).NetConn().Close()
	if err := <-ended; !errors.Is(err, io.EOF) {
		t.Errorf("Read returned %v, want io.EOF", err)
	}
	writeRaw(t, dialAs(t, address, zmq4.Pull), "\x02\x7f\xff\xff\xff\xff\xff\xff\xff")
	if err, want := <-ended, new(*zmtp.ProtocolError); !errors.As(err, want) {
		t.Errorf("Read returned %v, want a protocol error", err)
	}
	writeRaw(t, dialAs(t, address, zmq4.Pull), "\x04\x06\x04PING\x00")
	if err := <-ended; err == nil || errors.Is(err, io.EOF) {
		t.Errorf("Read returned %v after a malformed PING, want an error other than EOF", err)
	}
}

// Read passes each message and command to its first callback, except for PINGs, which it answers itself.
// When the buffered data is used up, it calls the second callback.
func TestReadPassesFramesToHandleInOrder(t *testing.T) {
	s, events, ended := listenAndRead(t, zmq4.Dealer)
	conn := dialAs(t, s.Addresses()[0], zmq4.Router)
	raw := zmtp.AppendFrame(zmtp.AppendFrame(nil, []byte("reply"), true), []byte("m1"), false)
	raw = zmtp.AppendPong(zmtp.AppendPing(raw, 0, []byte("1")), nil)
	raw = zmtp.AppendFrame(zmtp.AppendFrame(raw, []byte("\x01"), true), nil, false)
	writeRaw(t, conn, string(raw))
	for _, want := range []string{"[reply m1]", "PONG", "[\x01 ]", "filled"} {
		if got := <-events; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	writeRaw(t, conn, "\x00\x03bad")
	if err := <-ended; err == nil || err.Error() != "bad" {
		t.Errorf("Read returned %v, want the error from handle", err)
	}
}
