// SPDX-License-Identifier: Apache-2.0

// Package abortive opens connections that discard their unsent data when they close.
//
// Normally the kernel keeps sending from a closed socket for minutes, even after its process has
// exited. When a network partition heals, old publishes then arrive behind newer ones.
package abortive

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/longshore-go/longshore/internal/client/deadpeer"
)

// Dial opens a TCP connection that Close resets. Close discards unsent data, so wait for the peer to confirm
// important writes first. ctx applies only to the dial.
func Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := deadpeer.Dialer().DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	resetOnClose(conn)
	return conn, nil
}

// DialTLS is like [Dial], and also performs a TLS handshake.
func DialTLS(ctx context.Context, address string, config *tls.Config) (net.Conn, error) {
	conn, err := (&tls.Dialer{NetDialer: deadpeer.Dialer(), Config: config}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	resetOnClose(conn.(*tls.Conn).NetConn())
	return conn, nil
}

func resetOnClose(conn net.Conn) {
	_ = conn.(*net.TCPConn).SetLinger(0) // fails only if the connection has already ended
}
