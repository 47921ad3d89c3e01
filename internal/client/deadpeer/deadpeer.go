// SPDX-License-Identifier: Apache-2.0

// Package deadpeer makes a TCP connection fail once its peer has stopped answering for [Timeout].
// Keepalives cover an idle connection. They are not sent while data is unacknowledged, so a TCP
// user timeout covers that case, which would otherwise take 15 minutes.
//
// # Caveats
//
// A peer that is alive but does not read keeps its connection. If it then dies, noticing that can
// take six minutes, because the kernel probes a full receive window less and less often.
//
// The peer is the other machine's kernel. Only a heartbeat or a request timeout notices a frozen
// process, or a dead server behind a proxy.
package deadpeer

import (
	"context"
	"net"
	"net/http/httptrace"
	"syscall"
	"time"
)

// Timeout is how long an idle peer may be silent, and how long sent data may stay unacknowledged.
const Timeout = 30 * time.Second

// KeepAlive returns the keepalive settings, which add up to [Timeout].
func KeepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: Timeout / 2, Interval: Timeout / 6, Count: 3}
}

// Dialer returns a new dialer whose connections notice a dead peer. The caller may change any
// field except Control and ControlContext.
func Dialer() *net.Dialer {
	return &net.Dialer{
		KeepAliveConfig: KeepAlive(),
		Control: func(_, _ string, socket syscall.RawConn) error {
			limitRetransmission(socket, Timeout)
			return nil
		},
	}
}

// Watch makes a connection from another dialer notice a dead peer. It keeps any keepalive settings
// or user timeout that the dialer chose. It does nothing unless conn is TCP, or TLS over TCP.
func Watch(conn net.Conn) {
	if secure, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = secure.NetConn()
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	socket, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	if hasDefaultKeepAlive(socket) {
		_ = tcp.SetKeepAliveConfig(KeepAlive()) // the error is ignored, for the same reason as in setOption
	}
	if option(socket, userTimeout) == 0 {
		limitRetransmission(socket, Timeout)
	}
}

// WatchHTTP returns a context whose HTTP requests call [Watch] for their new connections. A request
// timeout is not enough, because HTTP/2 sends the next request on the same dead connection.
func WatchHTTP(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		if !info.Reused {
			Watch(info.Conn)
		}
	}})
}

// Listener returns a listener that calls [Watch] for each connection that l accepts.
func Listener(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		Watch(conn)
	}
	return conn, err
}

// hasDefaultKeepAlive reports whether socket has package net's keepalive settings, which time out after 150 s.
func hasDefaultKeepAlive(socket syscall.RawConn) bool {
	return option(socket, keepAliveIdle) == 15 && option(socket, keepAliveInterval) == 15 && option(socket, keepAliveCount) == 9
}

// option returns a TCP option, or 0 if it cannot be read.
func option(socket syscall.RawConn, name int) (value int) {
	_ = socket.Control(func(fd uintptr) { value, _ = syscall.GetsockoptInt(descriptor(fd), syscall.IPPROTO_TCP, name) })
	return value
}

// setOption sets a TCP option. It ignores errors, because a connection still works in a sandbox
// that lacks the option.
func setOption(socket syscall.RawConn, name, value int) {
	_ = socket.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(descriptor(fd), syscall.IPPROTO_TCP, name, value) })
}
