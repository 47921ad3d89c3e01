// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/localretry"
)

// replyLosingPool returns a pool that loses the server's reply to the first request containing marker.
// The server still executes that request.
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

// Read breaks the connection when the reply arrives. By then the write has committed, because PostgreSQL
// buffers a short reply until the commit.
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
	equal(t, states(b), []string{"1 waiting"}) // the write committed despite the error
	succeed(t, a.WriteLocal(ctx, retries("")))
	equal(t, claimAll(a), []string{"2"})

	succeed(t, a.WriteLocal(ctx, result))
	equal(t, claimAll(a), []string{"1"})
	equal(t, claimAll(b), nil)
}

func TestRepeatedWriteDoesNotPutAFinishedEntryBehindLaterOnes(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	marker := []byte("the reply to this write is lost")
	direct := newPool(t)
	a := open(t, replyLosingPool(t, direct, marker), "shop")
	b := open(t, direct, "shop")
	newKey := shared.NewKeys()
	write := retries("k", "k", "k")
	for i := range write.Add {
		write.Add[i].Key, write.Add[i].Attempts, write.Add[i].State = newKey(), uint64(i+1), marker
	}
	if err := a.WriteLocal(ctx, localretry.Batch{Add: write.Add[:2]}); err == nil {
		t.Fatal("the write succeeded")
	}
	succeed(t, b.WriteLocal(ctx, localretry.Batch{Remove: []string{"1"}}))

	succeed(t, a.WriteLocal(ctx, write)) // repeats the write, now with a third entry
	claim := localClaim(9)
	claim.Followers = 9
	var got []uint64
	for _, e := range must(b.ClaimLocal(ctx, claim)) {
		got = append(got, e.Attempts)
	}
	equal(t, got, []uint64{2, 3})
}

// frozenContext has a past deadline but is not yet cancelled, as in a process that was frozen and just resumed.
type frozenContext struct {
	context.Context //nolint:containedctx // it is a context
}

func (frozenContext) Deadline() (time.Time, bool) { return time.Now().Add(-time.Minute), true }

func TestWriteToAKeyIsNotCommittedAfterItsDeadline(t *testing.T) {
	t.Parallel()
	j := open(t, newPool(t), "shop")
	succeed(t, j.WriteLocal(t.Context(), retries(""))) // opens the connection first, which a past deadline would prevent
	if err := j.WriteLocal(frozenContext{t.Context()}, retries("k")); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want a timeout", err)
	}
	equal(t, states(j), []string{"1 waiting"})
}

func TestWriteWhoseReplyIsLostSaysThatItMayHaveCommitted(t *testing.T) {
	t.Parallel()
	marker := []byte("the reply to this write is lost")
	j := open(t, replyLosingPool(t, newPool(t), marker), "shop")
	_, err := j.Write(t.Context(), host.JournalBatch{Add: []host.JournalEntry{{Reason: string(marker), Due: epoch}}})
	equal(t, errors.Is(err, shared.ErrUnavailable), true)
}
