// SPDX-License-Identifier: Apache-2.0

// Package zmqtest provides peers for ZeroMQ tests: in-memory connections, and pyzmq
// scripts in the integration tier.
package zmqtest

import (
	"bytes"
	"net"
	"testing"
)

// pendingWrites is the number of writes that the far end of a Pipe buffers. No test
// needs more.
const pendingWrites = 64

// Pipe returns the two ends of an in-memory connection that works in a synctest bubble.
// A Write on the near end blocks until the far end reads it. A Write on the far end is
// buffered, because both sides of a ZMTP handshake write before they read.
func Pipe(tb testing.TB) (near, far net.Conn) {
	near, far = net.Pipe()
	c := &buffered{Conn: far, writes: make(chan []byte, pendingWrites)}
	tb.Cleanup(func() { _ = c.Close() })
	go func() {
		for {
			select {
			case b := <-c.writes:
				_, _ = c.Conn.Write(b) // fails only if the pipe is closed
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
