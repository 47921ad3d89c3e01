// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/jackc/pgx/v5/pgconn"
)

// socket is a connection that can discard its unsent data. After an ordinary close, the kernel
// would keep sending it for minutes, and an old publish could arrive after newer ones.
type socket struct {
	net.Conn
	forget func() bool
}

// newSocket returns a socket that is reset when ctx ends.
func newSocket(ctx context.Context, conn net.Conn) *socket {
	s := &socket{Conn: conn}
	s.forget = context.AfterFunc(ctx, s.reset)
	return s
}

func socketOf(conn *pgconn.PgConn) *socket {
	c := conn.Conn()
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	return c.(*socket)
}

func (s *socket) reset() {
	if tcp, ok := s.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0)
	}
	_ = s.Conn.Close()
}

func (s *socket) Close() error {
	s.forget()
	return s.Conn.Close()
}
