// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// stablePlans configures the planner so that query plans do not depend on table
// statistics. It leaves only index scans and hash joins, and discourages sorting a
// whole queue. Statements must therefore access large tables through "= ANY" or a
// scalar subquery.
const stablePlans = preferIndexes + `, set_config('enable_nestloop', 'off', true), set_config('enable_mergejoin', 'off', true),
	set_config('enable_sort', 'off', true), set_config('max_parallel_workers_per_gather', '0', true)`

// contextMutex is a mutex whose wait ends when a context is done.
type contextMutex chan struct{}

func (s contextMutex) with(ctx context.Context, f func() error) error {
	select {
	case s <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-s }()
	return f()
}

// lockMessages adds a statement to the batch that takes the service's advisory lock.
// Every change to the service's messages holds this lock. Hosts write in batches, so a
// single lock costs little. It prevents deadlocks, and races between adding and
// removing entries of one order key.
func (d *database) lockMessages(b *pgx.Batch) {
	b.Queue(stablePlans+", pg_advisory_xact_lock($1)", d.messagesLock())
}

func (d *database) messagesLock() int64 { return hash("messages", d.service) }

// transactLocked is like transactDurably, but calls lockMessages first. The caller must hold
// d.writeLock.
func (d *database) transactLocked(ctx context.Context, owner int64, queue func(b *pgx.Batch)) error {
	return d.transactDurably(ctx, owner, func(b *pgx.Batch) {
		d.lockMessages(b)
		queue(b)
	})
}

// write changes the service's messages in one transaction.
func (d *database) write(ctx context.Context, owner int64, queue func(b *pgx.Batch)) error {
	return d.wrapError(d.writeLock.with(ctx, func() error { return d.transactLocked(ctx, owner, queue) }))
}

// eachRow runs a query. For each row, it scans the columns into dest and calls the function next.
func (d *database) eachRow(ctx context.Context, query string, args, dest []any, next func()) error {
	return d.transact(ctx, 0, func(b *pgx.Batch) {
		b.Queue(stablePlans)
		queueEach(b, query, args, dest, next)
	})
}

func queueEach(b *pgx.Batch, query string, args, dest []any, next func()) {
	b.Queue(query, args...).Query(func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, dest, func() error { next(); return nil })
		return err
	})
}

// scanInto returns a callback for a statement that returns one row.
func scanInto(dest ...any) func(pgx.Row) error {
	return func(row pgx.Row) error { return row.Scan(dest...) }
}

// queueRows adds a statement to the batch. Its parameters are args, followed by one
// array for each column of rows. Large inputs are split over several statements, to
// stay far below PostgreSQL's limit of 1 GB.
func queueRows(b *pgx.Batch, statement string, rows [][]any, args ...any) {
	for len(rows) > 0 {
		columns := make([][]any, len(rows[0]))
		for size := 0; len(rows) > 0 && size < stored.PageBytes; rows = rows[1:] {
			for i, v := range rows[0] {
				bytes, _ := v.([]byte)
				columns[i], size = append(columns[i], v), size+len(bytes)
			}
		}
		all := slices.Clone(args)
		for _, column := range columns {
			all = append(all, column)
		}
		b.Queue(statement, all...)
	}
}

// limitByBytes wraps a query so that it stops after the row at which the sum of the size column reaches
// the limit given as total. The first row is always returned.
func limitByBytes(query, order, total string) string {
	return "(SELECT * FROM (SELECT *, sum(size) OVER (ORDER BY " + order + " ROWS UNBOUNDED PRECEDING) - size AS before FROM (" + query +
		") page) page WHERE before < greatest(" + total + "::bigint, 1))"
}

// condition is a SQL conjunction with its parameters. $1 is the service.
type condition struct {
	terms []string
	args  []any
}

func (d *database) newCondition(terms ...string) *condition {
	return &condition{terms, []any{d.service}}
}

// arg adds a parameter and returns its placeholder.
func (c *condition) arg(v any) string {
	c.args = append(c.args, v)
	return "$" + strconv.Itoa(len(c.args))
}

// andIf adds a term if applies is true. Each ? in the term is replaced by a placeholder
// for v.
func (c *condition) andIf(applies bool, term string, v any) *condition {
	if applies {
		c.terms = append(c.terms, strings.ReplaceAll(term, "?", c.arg(v)))
	}
	return c
}

func (c *condition) String() string { return cmp.Or(strings.Join(c.terms, " AND "), "TRUE") }

// scanText returns a scan target that stores a bytea column in a string.
func scanText(s *string) any { return (*textScanner)(s) }

type textScanner string

func (s *textScanner) ScanBytes(v []byte) error { *s = textScanner(v); return nil }

// scanTime returns a scan target that converts Unix nanoseconds on the database's clock
// to this process's clock. NULL becomes the zero time.
func (d *database) scanTime(t *time.Time) any { return &timeScanner{d, t} }

type timeScanner struct {
	d *database
	t *time.Time
}

func (s *timeScanner) ScanInt64(v pgtype.Int8) error {
	*s.t = time.Time{}
	if v.Valid {
		*s.t = s.d.fromDBNanos(v.Int64)
	}
	return nil
}
