// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"
)

// scriptedConn is a connection that returns fixed input, step bytes at a time, and discards writes.
type scriptedConn struct {
	bytes.Reader
	step int
}

func (s *scriptedConn) Read(b []byte) (int, error)     { return s.Reader.Read(b[:min(len(b), s.step)]) }
func (*scriptedConn) Write(b []byte) (int, error)      { return len(b), nil }
func (*scriptedConn) WriteTo(io.Writer) (int64, error) { return 0, io.EOF } // hides Reader.WriteTo, which would bypass Read
func (*scriptedConn) Close() error                     { return nil }
func (*scriptedConn) LocalAddr() net.Addr              { return nil }
func (*scriptedConn) RemoteAddr() net.Addr             { return nil }
func (*scriptedConn) SetDeadline(time.Time) error      { return nil }
func (*scriptedConn) SetReadDeadline(time.Time) error  { return nil }
func (*scriptedConn) SetWriteDeadline(time.Time) error { return nil }

// FuzzServer feeds the client arbitrary server output. The connection must end with an error, and
// a Down call must follow each Up call.
func FuzzServer(f *testing.F) {
	for _, s := range []string{connack + publish + publish[:3], resumed + pingresp, refusal(0x87), connack + disconnectPacket(0x8E),
		"HTTP/1.1 400 Bad Request\r\n", "\x20\x02\x00\x01", connack + connack, connack + "\x30\xff\xff\xff\x7f", "\x20\x06\x00\x00\x03\x13\x00\x01" + publish} {
		f.Add([]byte(s), uint8(3))
	}
	f.Fuzz(func(t *testing.T, input []byte, step uint8) {
		h := newRecorder()
		c := New(Config{Addresses: []Address{{}}, Handler: h, Connect: paho.Connect{ClientID: "x", Properties: &paho.ConnectProperties{MaximumPacketSize: new(uint32(4096))}}, Dial: func(context.Context) (net.Conn, error) {
			return &scriptedConn{*bytes.NewReader(input), int(step) + 1}, nil
		}})
		s, err := c.connect()
		if err == nil {
			err = c.serve(s)
		}
		if err == nil {
			t.Fatal("a connection that has ended has no reason")
		}
		c.diagnose(err)
		if len(h.ups) != len(h.downs) {
			t.Errorf("got %d Up and %d Down calls", len(h.ups), len(h.downs))
		}
	})
}
