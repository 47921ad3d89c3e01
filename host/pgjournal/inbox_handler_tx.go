// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// handlerTx is the transaction that a handler gets. It refuses Commit and Rollback, so
// that the inbox mark cannot be committed without the outgoing messages.
type handlerTx struct {
	watchedTx
	// exposed is true once the handler holds a savepoint or LargeObjects. The method close cannot invalidate those.
	exposed bool
}

func (*handlerTx) Commit(context.Context) error   { return errHostOwnsTx }
func (*handlerTx) Rollback(context.Context) error { return errHostOwnsTx }

func (h *handlerTx) Begin(ctx context.Context) (pgx.Tx, error) {
	h.exposed = true
	return h.watchedTx.Begin(ctx)
}

func (h *handlerTx) LargeObjects() pgx.LargeObjects {
	h.exposed = true
	return h.Tx.LargeObjects()
}

// close makes later calls fail with pgx.ErrTxClosed. pgx does not notice a COMMIT in a batch, and
// would otherwise run those calls in the connection's next transaction.
func (h *handlerTx) close() {
	var b pgx.Batch
	b.BeginTx(pgx.TxOptions{})
	h.Tx = pgx.FailedBatchResults(&b, pgx.ErrTxClosed).Tx()
}

// watchedTx notices whether a handler may have ended its transaction with SQL. The connection's status
// does not show that after ROLLBACK AND CHAIN, which begins another.
type watchedTx struct {
	pgx.Tx
	conn         *pgx.Conn
	mayHaveEnded *atomic.Bool
}

func (w *watchedTx) watch(sql string) {
	if endsTransaction(sql) {
		w.mayHaveEnded.Store(true)
	}
}

func (w *watchedTx) Conn() *pgx.Conn {
	w.mayHaveEnded.Store(true) // SQL on the raw connection cannot be inspected, and might end the transaction
	return w.conn
}

func (w *watchedTx) Begin(ctx context.Context) (pgx.Tx, error) {
	nested, err := w.Tx.Begin(ctx)
	if err != nil {
		return nil, err
	}
	return &watchedTx{nested, w.conn, w.mayHaveEnded}, nil
}

func (w *watchedTx) Exec(ctx context.Context, sql string, args ...any) (pgconn.CommandTag, error) {
	w.watch(sql)
	return w.Tx.Exec(ctx, sql, args...)
}

func (w *watchedTx) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	w.watch(sql)
	return w.Tx.Query(ctx, sql, args...)
}

func (w *watchedTx) QueryRow(ctx context.Context, sql string, args ...any) pgx.Row {
	w.watch(sql)
	return w.Tx.QueryRow(ctx, sql, args...)
}

func (w *watchedTx) Prepare(ctx context.Context, name, sql string) (*pgconn.StatementDescription, error) {
	w.watch(sql)
	return w.Tx.Prepare(ctx, name, sql)
}

func (w *watchedTx) SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	for _, q := range b.QueuedQueries {
		w.watch(q.SQL)
	}
	return w.Tx.SendBatch(ctx, b)
}
