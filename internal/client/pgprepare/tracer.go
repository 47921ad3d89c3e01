// SPDX-License-Identifier: Apache-2.0

// Package pgprepare makes a pgx pool in the mode cache_describe prepare the statements for which that
// is safe: INSERT, UPDATE and DELETE without RETURNING, on a direct connection.
//
// The mode cache_statement would also prepare statements that return rows. PostgreSQL refuses
// those once a migration has changed the type of a result, even to a longer varchar. That aborts
// the application's transaction, which only the application could retry.
package pgprepare

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// SQLSTATE codes and classes.
const (
	constraintViolation  = "23"
	serializationFailure = "40"
	missingStatement     = "26000"
	duplicateStatement   = "42P05"
)

// Tracer prepares a statement after it has first succeeded. pgx then uses the prepared statement
// for the same SQL. Each pool needs a Tracer of its own. It is a tracer because pgx has no other
// hook that sees every statement.
type Tracer struct {
	// stopped is set permanently once the application or a pooler may have deallocated statements.
	stopped atomic.Bool
}

type connectStartKey struct{}

// TraceConnectStart implements pgx.ConnectTracer.
func (*Tracer) TraceConnectStart(ctx context.Context, _ pgx.TraceConnectStartData) context.Context {
	return context.WithValue(ctx, connectStartKey{}, time.Now())
}

// TraceConnectEnd implements pgx.ConnectTracer.
func (*Tracer) TraceConnectEnd(ctx context.Context, data pgx.TraceConnectEndData) {
	began, _ := ctx.Value(connectStartKey{}).(time.Time)
	if data.Err == nil && isDirect(ctx, data.Conn, began) {
		attachSession(data.Conn)
	}
}

// TraceQueryStart implements pgx.QueryTracer.
func (t *Tracer) TraceQueryStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	t.start(ctx, conn, &pgx.QueuedQuery{SQL: data.SQL, Arguments: data.Args})
	return ctx
}

// TraceQueryEnd implements pgx.QueryTracer.
func (t *Tracer) TraceQueryEnd(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryEndData) {
	t.end(ctx, conn, data.Err)
}

// TraceBatchStart implements pgx.BatchTracer.
func (t *Tracer) TraceBatchStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	t.start(ctx, conn, data.Batch.QueuedQueries...)
	return ctx
}

// TraceBatchQuery implements pgx.BatchTracer.
func (*Tracer) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}

// TraceBatchEnd implements pgx.BatchTracer.
func (t *Tracer) TraceBatchEnd(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchEndData) {
	t.end(ctx, conn, data.Err)
}

func (t *Tracer) start(ctx context.Context, conn *pgx.Conn, queries ...*pgx.QueuedQuery) {
	s := sessionOf(conn)
	if s == nil || conn.PgConn().IsBusy() { // an earlier query is still running, so pgx will refuse this one
		return
	}
	s.running = s.running[:0]
	for _, q := range queries {
		switch {
		case s.known[q.SQL], isPlainWrite(q):
			s.running = append(s.running, q.SQL)
		case mayDeallocate(q.SQL):
			t.stopped.Store(true)
		}
	}
	if t.stopped.Load() {
		s.forgetAll()
	}
	s.deallocateStale(ctx)
}

func (t *Tracer) end(ctx context.Context, conn *pgx.Conn, err error) {
	s := sessionOf(conn)
	if s == nil || conn.PgConn().IsBusy() {
		return
	}
	switch {
	case err == nil:
		s.rememberRunning()
		err = s.maintain(ctx)
	case !hasCode(err, constraintViolation, serializationFailure):
		s.forgetRunning() // a migration may have changed the statements' parameter types
	}
	if hasCode(err, missingStatement, duplicateStatement) {
		t.stopped.Store(true)
	}
}

func hasCode(err error, prefixes ...string) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(e.Code, prefix) })
}
