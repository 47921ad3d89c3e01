// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"

	"github.com/coder/websocket"

	"github.com/longshore-go/longshore/internal/client/deadpeer"
)

// socket is an open connection to the broker.
type socket struct {
	stream net.Conn        // the MQTT byte stream, possibly over TLS and WebSocket
	tcp    net.Conn        // the underlying TCP connection
	raw    syscall.RawConn // the raw TCP socket; nil for in-memory connections
}

// close closes the TCP connection first, so that no TLS or WebSocket closing handshake can block.
func (s socket) close() {
	_ = s.tcp.Close()
	_ = s.stream.Close()
}

// dial connects to the current address. It ignores proxy environment variables,
// which are usually meant for web clients.
func (c *Client) dial(ctx context.Context) (socket, error) {
	secure, err := c.config.TLS.Load()
	if err != nil {
		return socket{}, err
	}
	secure.ServerName, secure.NextProtos = cmp.Or(secure.ServerName, c.address.Host), c.config.ALPN
	tcp, err := c.dialTCP(ctx)
	if err != nil {
		return socket{}, err
	}
	s := socket{stream: tcp, tcp: tcp, raw: rawOf(tcp)}
	if s.raw != nil {
		setUserTimeout(s.raw, c.times.stall)
		limitUnsent(s.raw)
	}
	if c.address.TLS {
		s.stream, err = startTLS(ctx, tcp, secure)
	}
	if err == nil && c.address.Path != "" {
		s.stream, err = startWebSocket(ctx, s.stream, c.address)
	}
	if err != nil {
		_ = tcp.Close()
	}
	return s, err
}

func (c *Client) dialTCP(ctx context.Context) (net.Conn, error) {
	if c.config.Dial != nil {
		return c.config.Dial(ctx)
	}
	// TCP keep-alive detects an unreachable machine within 30s, regardless of the keep_alive setting.
	d := net.Dialer{KeepAliveConfig: deadpeer.KeepAlive()}
	conn, err := d.DialContext(ctx, "tcp", c.address.hostPort())
	if err == nil && conn.LocalAddr().String() == conn.RemoteAddr().String() {
		// Dialing an unused local port can connect the socket to itself.
		_ = conn.Close()
		return nil, syscall.ECONNREFUSED
	}
	return conn, err
}

func rawOf(conn net.Conn) syscall.RawConn {
	if c, ok := conn.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			return raw
		}
	}
	return nil
}

func startTLS(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return secure, nil
}

// startWebSocket upgrades conn, which already has TLS if the address needs it.
func startWebSocket(ctx context.Context, conn net.Conn, a Address) (net.Conn, error) {
	useConn := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	ws, response, err := websocket.Dial(ctx, a.String(), &websocket.DialOptions{ //nolint:bodyclose // Dial closes it
		Subprotocols: []string{"mqtt"},
		Host:         strings.TrimSuffix(a.hostPort(), fmt.Sprint(":", schemes[a.scheme()].Port)),
		HTTPClient: &http.Client{
			Transport:     &http.Transport{DialContext: useConn, DialTLSContext: useConn},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	})
	switch {
	case err == nil:
		return webSocket{websocket.NetConn(context.Background(), ws, websocket.MessageBinary)}, nil
	case response != nil && response.StatusCode < http.StatusInternalServerError && response.StatusCode != http.StatusTooManyRequests:
		return nil, &handshakeError{err}
	}
	return nil, err
}

type webSocket struct{ net.Conn }

// Write counts a failed write as complete. The broker may have read part of the
// WebSocket frame, so the packets in it must not be reported as unsent.
func (w webSocket) Write(b []byte) (int, error) {
	_, err := w.Conn.Write(b)
	return len(b), err
}
