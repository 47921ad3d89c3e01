// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/internal/shared"
)

type inboxKey struct{}

// InboxTx returns the transaction of a handler with the [host.Inbox] rule, from the handler's
// context, or nil for any other context. The host commits it if the handler returns nil, and
// otherwise rolls it back, so its own Commit and Rollback only return an error.
//
// On the in-memory journal of package hosttest, any query on the transaction fails the test.
//
// The inbox adds two round trips to the handler's own. It adds a third if there is middleware, or
// if the handler publishes after calling the transaction's Begin or LargeObjects.
func InboxTx(ctx context.Context) pgx.Tx {
	if report := shared.SQLReporter(ctx); report != nil {
		return noSQLTx{report: report}
	}
	tx, _ := ctx.Value(inboxKey{}).(pgx.Tx)
	return tx
}

var errLeaseExpired = errors.New("this replica's lease has expired")

// InboxLimit implements shared.Store.
func (s sharedStore) InboxLimit() int {
	if s.j == nil { // a host that only checks its configuration has no open journal
		return 0
	}
	return int(s.j.db.inbox.Stat().MaxConns())
}

// BeginInbox implements shared.Store.
func (s sharedStore) BeginInbox(ctx context.Context, marks [][]byte, lookUp []byte, retention time.Duration) (shared.InboxTx, error) {
	tx, err := s.beginInbox(ctx, marks, lookUp, retention)
	if err != nil {
		// The handler has not run yet, so even a refusal such as a lock timeout is not its fault.
		return nil, fmt.Errorf("begin inbox transaction: %w: %w", shared.ErrUnavailable, s.j.db.wrapError(err))
	}
	return tx, nil
}

// beginInbox takes one round trip.
func (s sharedStore) beginInbox(ctx context.Context, marks [][]byte, lookUp []byte, retention time.Duration) (*inboxTx, error) {
	d, lease := s.j.db, s.View().Lease
	if !lease.Valid() { // without a lease, other replicas could not terminate the transaction if this one stalls
		return nil, errLeaseExpired
	}
	conn, err := s.acquireForInbox(ctx)
	if err != nil {
		return nil, err
	}
	t := &inboxTx{db: d, replica: s.j.replica, conn: conn, raw: conn.Conn().PgConn(), found: make(map[string]bool, len(marks))}
	hashes := make([][]byte, len(marks))
	for i, mark := range marks {
		hashes[i] = d.inboxMark(mark)
		t.found[string(hashes[i])] = true // until insertMarks returns it
	}

	var b pgx.Batch
	b.BeginTx(pgx.TxOptions{})
	if !hasSessionKeepalives(t.raw) {
		b.Queue(setKeepalives, true)
	}
	var row []byte
	args := []any{lockReplica, int32(lease.Owner), hashes, d.service, retention.Microseconds()}
	queueEach(&b, insertMarks, args, []any{&row}, func() { delete(t.found, string(row)) })
	if lookUp != nil {
		queueEach(&b, selectMark, []any{d.inboxMark(lookUp)}, []any{&row}, func() { t.found[string(row)] = true })
	}
	results := conn.Conn().SendBatch(ctx, &b)
	t.handler = handlerTx{Tx: results.Tx(), conn: conn.Conn()}
	if err := d.inbox.check(conn.Conn(), results.Close()); err != nil {
		t.Rollback()
		return nil, err
	}
	return t, nil
}

// acquireForInbox returns a connection. If the wait for one ends while the database is working and
// other transactions have them all, the error matches shared.ErrPoolFull.
func (s sharedStore) acquireForInbox(ctx context.Context) (*pgxpool.Conn, error) {
	pool := s.j.db.inbox
	conn, err := pool.Acquire(ctx)
	if err == nil || ctx.Err() == nil || !s.j.replica.healthy() {
		return conn, err
	}
	if stat := pool.Stat(); stat.AcquiredConns() == stat.MaxConns() {
		return nil, fmt.Errorf("%w (%d): raise pool_max_conns, or lower Workers", shared.ErrPoolFull, stat.MaxConns())
	}
	return nil, err
}

// insertMarks inserts inbox marks and returns the new ones. It locks the existing ones. A lock is
// written to the WAL, so a duplicate's commit waits until a synchronous standby has the mark.
const insertMarks = `INSERT INTO longshore.inbox (mark, service, expires)
	SELECT unnest($3::bytea[]), $4::text, now() + $5::bigint * interval '1 microsecond'
	FROM (SELECT pg_advisory_xact_lock_shared($1::int, $2::int), ` + showWarnings + `) setup
	ON CONFLICT (mark) DO UPDATE SET expires = excluded.expires WHERE false RETURNING mark`

const selectMark = "SELECT mark FROM longshore.inbox WHERE mark = $1::bytea"

// markBytes is the length of the hash that is stored as an inbox mark. It makes
// collisions impossible in practice, and keeps the index small.
const markBytes = 20

func (d *database) inboxMark(mark []byte) []byte { return digest(d.service, string(mark))[:markBytes] }
