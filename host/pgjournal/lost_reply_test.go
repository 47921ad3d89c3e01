// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/localretry"
)

// replyLosingPool returns a pool that loses one reply: the one to the first request that
// contains marker. The server has run that request by then.
func replyLosingPool(t *testing.T, direct *pgxpool.Pool, marker []byte) *pgxpool.Pool {
	var sent atomic.Bool
	isFirstMarked := func(request []byte) bool { return bytes.Contains(request, marker) && !sent.Swap(true) }
	config := direct.Config()
	config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &replyLosingConn{Conn: conn, losesReplyTo: isFirstMarked}, nil
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	succeed(t, err)
	t.Cleanup(pool.Close)
	return pool
}

type replyLosingConn struct {
	net.Conn
	losesReplyTo func(request []byte) bool
	losing       atomic.Bool
}

func (c *replyLosingConn) Write(p []byte) (int, error) {
	if c.losesReplyTo(p) {
		c.losing.Store(true)
	}
	return c.Conn.Write(p)
}

// Read breaks the connection when the reply arrives. PostgreSQL sends a short reply only after
// the commit.
func (c *replyLosingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.losing.Load() {
		c.Close()
		return 0, io.ErrUnexpectedEOF
	}
	return n, err
}

// The host repeats a write that failed. If the entry had been claimed again by then, the repeated
// write would end the new claim, and two replicas could run the entry at once.
func TestRetryDoesNotRunAgainUntilItsFailedWriteIsRepeated(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	marker := []byte("the reply to this write is lost")
	direct := newPool(t)
	a := open(t, replyLosingPool(t, direct, marker), "shop")
	b := open(t, direct, "shop")
	succeed(t, a.WriteLocal(ctx, retries("")))
	equal(t, claimAll(a), []string{"1"})

	result := localretry.Batch{Reschedule: []localretry.Entry{{ID: "1", Due: epoch, Attempts: 1, State: marker}}}
	if err := a.WriteLocal(ctx, result); err == nil {
		t.Fatal("the write succeeded")
	}
	equal(t, states(b), []string{"1 waiting"}) // it has committed all the same
	succeed(t, a.WriteLocal(ctx, retries("")))
	equal(t, claimAll(a), []string{"2"})

	succeed(t, a.WriteLocal(ctx, result))
	equal(t, claimAll(a), []string{"1"})
	equal(t, claimAll(b), nil)
}
