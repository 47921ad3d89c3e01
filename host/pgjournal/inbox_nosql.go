// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"database/sql"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// noSQLTx is the inbox transaction of hosttest's in-memory journal. A handler can pass it to a fake
// store, but any query fails the test. Methods whose callers expect a usable result panic.
type noSQLTx struct {
	*handlerTx // always nil; embedded only for its Commit and Rollback methods
	report     func()
}

// refuse fails the test. Its error dead-letters the message, so the test does not wait for retries.
func (t noSQLTx) refuse() error {
	t.report()
	return host.DeadLetter(shared.ErrNoSQL)
}

// sqlTx returns t as a *sql.Tx. The result is usable until the given channel is closed.
func (t noSQLTx) sqlTx(ended <-chan struct{}) *sql.Tx {
	var h sqlHandle
	tx := h.current(context.Background(), nil, func(string) (*stdlib.Conn, error) { return nil, t.refuse() })
	go func() {
		<-ended
		h.close()
	}()
	return tx
}

func (t noSQLTx) Begin(context.Context) (pgx.Tx, error)                   { return nil, t.refuse() }
func (t noSQLTx) Query(context.Context, string, ...any) (pgx.Rows, error) { panic(t.refuse()) }
func (t noSQLTx) QueryRow(context.Context, string, ...any) pgx.Row        { return failedRow{t.refuse()} }
func (t noSQLTx) SendBatch(context.Context, *pgx.Batch) pgx.BatchResults  { panic(t.refuse()) }
func (t noSQLTx) LargeObjects() pgx.LargeObjects                          { panic(t.refuse()) }
func (t noSQLTx) Conn() *pgx.Conn                                         { panic(t.refuse()) }

func (t noSQLTx) Exec(context.Context, string, ...any) (pgconn.CommandTag, error) {
	return pgconn.CommandTag{}, t.refuse()
}

func (t noSQLTx) CopyFrom(context.Context, pgx.Identifier, []string, pgx.CopyFromSource) (int64, error) {
	return 0, t.refuse()
}

func (t noSQLTx) Prepare(context.Context, string, string) (*pgconn.StatementDescription, error) {
	return nil, t.refuse()
}

type failedRow struct{ err error }

func (r failedRow) Scan(...any) error { return r.err }
