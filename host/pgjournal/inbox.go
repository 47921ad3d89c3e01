// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/internal/shared"
)

// rollbackTimeout limits a rollback. After a timeout the connection is closed, which
// also rolls back.
const rollbackTimeout = 5 * time.Second

type inboxKey struct{}

// InboxTx returns the transaction of a handler with the [host.Inbox] rule, from the handler's
// context, or nil for any other context. The host commits it if the handler returns nil, and
// otherwise rolls it back, so its own Commit and Rollback only return an error.
//
// On the in-memory journal of package hosttest, any query on the transaction fails the test.
func InboxTx(ctx context.Context) pgx.Tx {
	if report := shared.SQLReporter(ctx); report != nil {
		return noSQLTx{report: report}
	}
	tx, _ := ctx.Value(inboxKey{}).(pgx.Tx)
	return tx
}

var errLeaseExpired = errors.New("this replica's lease has expired")

var errHostOwnsTx = errors.New("the host ends the inbox transaction; return nil to commit it, or an error to roll it back")

// handlerTx is the transaction that a handler gets. It refuses Commit and Rollback, so
// that the inbox mark cannot be committed without the outgoing messages.
type handlerTx struct{ pgx.Tx }

func (handlerTx) Commit(context.Context) error   { return errHostOwnsTx }
func (handlerTx) Rollback(context.Context) error { return errHostOwnsTx }

// InboxLimit implements shared.Store.
func (s sharedStore) InboxLimit() int {
	if s.j == nil { // a host that only checks its configuration has no open journal
		return 0
	}
	return int(s.j.db.inbox.Stat().MaxConns())
}

// BeginInbox implements shared.Store.
func (s sharedStore) BeginInbox(ctx context.Context, marks [][]byte, unless []byte, retention time.Duration) (shared.InboxTx, error) {
	tx, err := s.beginInbox(ctx, marks, unless, retention)
	if err == nil || errors.Is(err, shared.ErrExcluded) {
		return tx, err
	}
	// The handler has not run yet, so even a refusal such as a lock timeout is not its fault.
	return nil, fmt.Errorf("begin inbox transaction: %w: %w", shared.ErrUnavailable, s.j.db.wrapError(err))
}

func (s sharedStore) beginInbox(ctx context.Context, marks [][]byte, unless []byte, retention time.Duration) (shared.InboxTx, error) {
	d, lease := s.j.db, s.View().Lease
	if !lease.Valid() { // without a lease, other replicas could not terminate the transaction if this one stalls
		return nil, errLeaseExpired
	}
	conn, err := s.acquireForInbox(ctx)
	if err != nil {
		return nil, err
	}
	tx, err := conn.Begin(ctx)
	if err != nil {
		conn.Release()
		return nil, err
	}
	t := inboxTx{d, s.j.replica, conn, conn.Conn().PgConn(), tx}
	hashes := make([][]byte, len(marks))
	for i, mark := range marks {
		hashes[i] = d.inboxMark(mark)
	}
	if unless != nil {
		unless = d.inboxMark(unless)
	}
	var inserted int
	var excluded bool
	err = tx.QueryRow(ctx, insertMarks, lockReplica, int32(lease.Owner), hashes, d.service, retention.Microseconds(), unless).Scan(&inserted, &excluded)
	duplicate := inserted < len(marks)
	if err == nil && !duplicate && !excluded {
		return t, nil
	}
	defer t.Rollback()
	if err == nil && !duplicate {
		return nil, shared.ErrExcluded
	}
	if err == nil {
		err = tx.Commit(ctx)
	}
	return nil, d.inbox.check(conn.Conn(), err)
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

// insertMarks inserts inbox marks, or locks the existing ones. A lock is written to the WAL, so
// a duplicate's commit waits until a synchronous standby has the mark.
const insertMarks = `WITH inserted AS (INSERT INTO longshore.inbox (mark, service, expires)
	SELECT unnest($3::bytea[]), $4::text, now() + $5::bigint * interval '1 microsecond'
	FROM pg_advisory_xact_lock_shared($1::int, $2::int), ` + detectLostClient + ", " + showWarnings + ` warnings
	ON CONFLICT (mark) DO UPDATE SET expires = excluded.expires WHERE false RETURNING 1)
	SELECT count(*), EXISTS (SELECT FROM longshore.inbox WHERE mark = $6::bytea) FROM inserted`

// detectLostClient sets TCP keepalives, so that the server ends the transaction about
// 30 s after its connection is lost. By default the inbox mark would stay locked for
// two hours.
const detectLostClient = `set_config('tcp_keepalives_idle', '15', true) idle, set_config('tcp_keepalives_interval', '5', true) apart,
	set_config('tcp_keepalives_count', '3', true) probes`

// markBytes is the length of the hash that is stored as an inbox mark. It makes
// collisions impossible in practice, and keeps the index small.
const markBytes = 20

func (d *database) inboxMark(mark []byte) []byte { return digest(d.service, string(mark))[:markBytes] }

// inboxTx holds its connection until Commit has run the COMMIT statement, or until Rollback.
type inboxTx struct {
	db      *database
	replica *replica
	conn    *pgxpool.Conn
	raw     *pgconn.PgConn // of conn
	tx      pgx.Tx
}

func (t inboxTx) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, inboxKey{}, handlerTx{t.tx})
}

func (t inboxTx) Savepoint(ctx context.Context) (undo func(), err error) {
	if _, err := t.tx.Exec(ctx, "SAVEPOINT longshore_call"); err != nil {
		return nil, t.explain("continue", err)
	}
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), rollbackTimeout)
		defer cancel()
		_, _ = t.tx.Exec(ctx, "ROLLBACK TO longshore_call") // if this fails, so does the commit
	}, nil
}

func (t inboxTx) Commit(ctx context.Context, messages []shared.Outgoing) error {
	var b pgx.Batch
	for i := range messages {
		b.Queue(insertOutbox, t.db.outboxRow(new(copyOf(&messages[i])), messages[i].Due)...)
	}
	if b.Len() > 0 {
		if err := t.tx.SendBatch(ctx, &b).Close(); err != nil {
			return t.explain("commit", err)
		}
	}
	defer t.conn.Release()
	return t.explain("commit", t.db.inbox.check(t.conn.Conn(), t.tx.Commit(ctx)))
}

func (t inboxTx) Abort() error {
	ctx, cancel := context.WithTimeout(context.Background(), rollbackTimeout)
	defer cancel()
	defer t.conn.Release()
	err := t.tx.Rollback(ctx)
	if err == nil || !isUnavailable(err) && exceededTimeout(t.raw) == nil {
		return nil
	}
	return t.explain("roll back", err)
}

func (t inboxTx) Rollback() {
	ctx, cancel := context.WithTimeout(context.Background(), rollbackTimeout)
	defer cancel()
	defer t.conn.Release()
	_ = t.tx.Rollback(ctx) // a failure closes the connection, which also rolls back
}
