// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// closeTimeout is how long connections may take to close gracefully.
const closeTimeout = 500 * time.Millisecond

// pool is a connection pool that can follow a failover. That needs hooks, which cannot be
// added to the pool that the application passes to Open.
type pool struct {
	*pgxpool.Pool
	sockets sockets
}

// newPrimaryPool returns a pool that connects only to the primary. It changes c.
func newPrimaryPool(ctx context.Context, c *pgxpool.Config, finder *primaryFinder) (_ *pool, err error) {
	p := new(pool)
	c.MinConns, c.MinIdleConns = 0, 0
	beforeConnect := c.BeforeConnect
	c.BeforeConnect = func(ctx context.Context, conn *pgx.ConnConfig) error {
		if beforeConnect != nil {
			if err := beforeConnect(ctx, conn); err != nil {
				return err
			}
		}
		finder.configure(&conn.Config)
		p.sockets.track(&conn.Config)
		noticeCancelledWaits(&conn.Config)
		noticeTimeouts(&conn.Config)
		return nil
	}
	p.Pool, err = pgxpool.NewWithConfig(ctx, c)
	return p, err
}

// use calls f with a connection. It fails if f has committed without the standby's confirmation.
func (p *pool) use(ctx context.Context, f func(*pgx.Conn) error) error {
	return p.AcquireFunc(ctx, func(conn *pgxpool.Conn) error {
		return p.check(conn.Conn(), f(conn.Conn()))
	})
}

// check returns the result of the latest statements on conn, given their error.
func (p *pool) check(conn *pgx.Conn, err error) error {
	if takeCancelledWait(conn.PgConn()) && err == nil {
		return errUnconfirmed
	}
	if isReadOnly(err) {
		p.Reset() // new connections may reach a writable server
	}
	if isDeallocated(err) {
		p.Reset() // new connections prepare their statements again
	}
	return err
}

// runTx calls f in a transaction of several round trips.
func (p *pool) runTx(ctx context.Context, f func(pgx.Tx) error) error {
	return p.use(ctx, func(conn *pgx.Conn) error {
		return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{IsoLevel: pgx.ReadCommitted}, func(tx pgx.Tx) error {
			if err := f(tx); err != nil {
				return err
			}
			_, err := tx.Exec(ctx, awaitStandby)
			return err
		})
	})
}

// disconnect drops all connections, including those in use.
func (p *pool) disconnect() {
	p.Reset()
	p.sockets.closeAll()
}

func (p *pool) close() {
	closed := make(chan struct{})
	go func() {
		p.Close()
		close(closed)
	}()
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-closed:
	case <-timer.C:
		p.sockets.closeAll()
	}
}
