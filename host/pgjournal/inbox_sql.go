// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/stdlib"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// sqlCloseTimeout limits the wait for statements and rows that are still open when a handler returns.
const sqlCloseTimeout = 3 * time.Second

var (
	errRowsOpen = errors.New("the inbox transaction is still reading rows: close them before the next statement")
	errSQLInUse = fmt.Errorf("the inbox transaction was still in use %v after the handler had returned: "+
		"close its rows, and wait for its goroutines", sqlCloseTimeout)
)

// InboxSQLTx is like [InboxTx] for package database/sql, and so for libraries such as GORM and
// sqlc. Both results are the same transaction on the same connection. A handler can use both,
// but not at the same time. Any other database handle is outside the transaction.
//
// Only the handler's result decides whether its work commits. Commit and Rollback return an error,
// and neither keep nor undo anything, so a deferred Rollback is harmless. They do finish that
// *sql.Tx, and the next call of InboxSQLTx returns a new one. Statements such as COMMIT and
// ROLLBACK are refused. To undo part of the work, use a savepoint.
//
// When the handler has returned, the host closes any open rows and statements. Later calls
// fail with [sql.ErrTxDone].
//
// Prepare does not contact the server, so a mistake in a statement shows when it runs. The pool's
// query mode decides what the server prepares. [sql.Tx.Stmt] accepts the statements of
// App.SQLDB in package service.
//
// The libraries sqlx and ent each need a short adapter, which you can copy from
// examples/database-sql. Without it, sqlx's NamedExec causes a syntax error, and ent's UpdateOne
// panics.
func InboxSQLTx(ctx context.Context) *sql.Tx {
	if noSQL := shared.NoSQLFrom(ctx); noSQL != nil {
		return noSQLTx{report: noSQL.Report}.sqlTx(noSQL.Ended)
	}
	t, ok := ctx.Value(inboxKey{}).(*inboxTx)
	if !ok {
		return nil
	}
	return t.sql.current(ctx, t.db.inbox.sqlDB, t.lend)
}

// lendFunc returns the connection on which a handler's statement may run.
type lendFunc func(query string) (*stdlib.Conn, error)

func (t *inboxTx) lend(query string) (*stdlib.Conn, error) {
	switch {
	case endsTransaction(query):
		return nil, errHostOwnsTx
	case t.raw.IsBusy(): // check here for a clear error, because package stdlib would only report a bad connection
		return nil, errRowsOpen
	}
	return t.conn, nil
}

// closeSQL takes the connection back from package database/sql. After an error, the connection
// is broken.
func (t *inboxTx) closeSQL() error {
	closed := t.sql.close()
	if closed != nil && !monitor.AwaitFor(context.Background(), closed, sqlCloseTimeout) {
		t.sqlErr = errSQLInUse
		_ = t.raw.Conn().Close() // interrupts a statement; unlike pgx, the socket is safe for concurrent use
		// This wait times out if the handler still holds sql.RawBytes.
		monitor.AwaitFor(context.Background(), closed, sqlCloseTimeout)
	}
	return t.sqlErr
}

// sqlHandle holds the *sql.Tx of an inbox transaction, once the handler has asked for one. The
// zero value is ready to use.
type sqlHandle struct {
	finished atomic.Bool // true once the handler has called Commit or Rollback on tx

	mu       sync.Mutex
	conn     *sql.Conn
	giveBack func() // closes conn
	tx       *sql.Tx
	closed   bool
}

// current returns the handler's *sql.Tx. Its statements run on the connection that the function lend returns.
func (h *sqlHandle) current(ctx context.Context, db *sqlDB, lend lendFunc) *sql.Tx {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return finishedSQLTx()
	}
	if h.conn == nil {
		h.conn, h.giveBack = db.borrow(ctx, &loan{lend, &h.finished})
	}
	if h.tx == nil || h.finished.Swap(false) {
		// Do not use ctx, which may end with a single statement. BeginTx cannot fail on a borrowed connection.
		h.tx, _ = h.conn.BeginTx(context.Background(), nil)
	}
	return h.tx
}

// exclusively calls f while package database/sql does not use the connection. That package closes
// the rows of a cancelled query in a goroutine of its own.
func (h *sqlHandle) exclusively(f func() error) error {
	h.mu.Lock()
	conn := h.conn
	h.mu.Unlock()
	if conn == nil {
		return f()
	}
	return conn.Raw(func(any) error { return f() })
}

// close refuses further statements. It returns a channel that is closed when the running statements
// have ended, or nil if there is nothing to wait for.
func (h *sqlHandle) close() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	conn, giveBack, tx := h.conn, h.giveBack, h.tx
	h.conn, h.closed = nil, true
	if conn == nil {
		return nil
	}
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		_ = tx.Rollback() // closes the rows, and always returns an error
		giveBack()        // waits if the handler is calling Rollback concurrently
	}()
	return closed
}

// finishedSQLTx returns a transaction whose methods fail with sql.ErrTxDone.
func finishedSQLTx() *sql.Tx {
	var h sqlHandle
	tx := h.current(context.Background(), nil, nil)
	<-h.close()
	return tx
}
