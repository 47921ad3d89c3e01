// SPDX-License-Identifier: Apache-2.0

// Package zmqtest provides peers for ZeroMQ tests: in-memory connections, and pyzmq
// scripts in the integration tier.
package zmqtest

import (
	"bytes"
	"net"
	"testing"
)

// pendingWrites is more than a test writes while the other end is not reading.
const pendingWrites = 64

// Pipe returns an in-memory connection that works in a synctest bubble. Writes to near
// block until far reads them. Writes to far are buffered, because both sides of a ZMTP
// handshake write first.
func Pipe(tb testing.TB) (near, far net.Conn) {
	near, far = net.Pipe()
	c := &buffered{Conn: far, writes: make(chan []byte, pendingWrites)}
	tb.Cleanup(func() { _ = c.Close() })
	go func() {
		for {
			select {
			case b := <-c.writes:
				_, _ = c.Conn.Write(b) // near may be closed
			case <-tb.Context().Done():
				return
			}
		}
	}()
	return near, c
}

type buffered struct {
	net.Conn
	writes chan []byte
}

func (c *buffered) Write(b []byte) (int, error) {
	c.writes <- bytes.Clone(b)
	return len(b), nil
}
