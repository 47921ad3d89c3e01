// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"net"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"
)

// sockets tracks a pool's open sockets, so that they can be closed by force. After a
// failover they hang, which would block their queries and occupy the pool for many
// seconds.
type sockets struct{ open sync.Map }

func (s *sockets) track(dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		tracked := &socket{conn, s}
		s.open.Store(tracked, nil)
		return tracked, nil
	}
}

// closeAll closes every socket, which makes the queries in flight fail.
func (s *sockets) closeAll() {
	for tracked := range s.open.Range {
		_ = tracked.(*socket).Close() // it may be closed already
	}
}

type socket struct {
	net.Conn
	tracker *sockets
}

func (s *socket) Close() error {
	s.tracker.open.Delete(s)
	return s.Conn.Close()
}
