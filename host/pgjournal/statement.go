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

	"github.com/longshore-go/longshore/host/internal/stored"
)

// steadyPlans makes plans independent of statistics. A statement reaches a large table through
// "= ANY" or a scalar subquery, and hashes for a join. Sorting a whole queue is never an option.
const steadyPlans = preferIndexes + `, set_config('enable_nestloop', 'off', true), set_config('enable_mergejoin', 'off', true),
	set_config('enable_sort', 'off', true), set_config('max_parallel_workers_per_gather', '0', true)`

// slot admits one caller at a time.
type slot chan struct{}

func (s slot) with(ctx context.Context, f func() error) error {
	select {
	case s <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-s }()
	return f()
}

// lockMessages queues the wait for the lock that every change to the service's messages holds.
// Hosts write in batches, so one lock costs little. It rules out deadlocks, and races between the
// two ends of a line.
func (d *database) lockMessages(b *pgx.Batch) {
	b.Queue(steadyPlans+", pg_advisory_xact_lock($1)", d.messagesLock())
}

func (d *database) messagesLock() int64 { return hash("messages", d.service) }

// locked is transact with the lock. The caller has the slot d.writing.
func (d *database) locked(ctx context.Context, owner int64, queue func(b *pgx.Batch)) error {
	return d.transact(ctx, owner, func(b *pgx.Batch) { d.lockMessages(b); queue(b) })
}

// write changes the service's messages in one transaction.
func (d *database) write(ctx context.Context, owner int64, queue func(b *pgx.Batch)) error {
	return d.describe(d.writing.with(ctx, func() error { return d.locked(ctx, owner, queue) }))
}

// each scans one row of a query after another into dest, and calls next.
func (d *database) each(ctx context.Context, query string, args, dest []any, next func()) error {
	return d.transact(ctx, 0, func(b *pgx.Batch) {
		b.Queue(steadyPlans)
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

// queueRows queues a statement whose parameters are args and then an array for each column of
// rows. It repeats the statement as needed to stay far below PostgreSQL's limit of 1 GB.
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

// firstBytes selects the rows of a query up to the one whose size reaches a total.
func firstBytes(query, order, total string) string {
	return "(SELECT * FROM (SELECT *, sum(size) OVER (ORDER BY " + order + " ROWS UNBOUNDED PRECEDING) - size AS before FROM (" + query +
		") page) page WHERE before < greatest(" + total + "::bigint, 1))"
}

// condition is a SQL conjunction with its parameters. $1 is the service.
type condition struct {
	terms []string
	args  []any
}

func (d *database) where(terms ...string) *condition { return &condition{terms, []any{d.service}} }

// arg adds a parameter and returns its placeholder.
func (c *condition) arg(v any) string {
	c.args = append(c.args, v)
	return "$" + strconv.Itoa(len(c.args))
}

// andIf adds a term in which ? stands for v.
func (c *condition) andIf(applies bool, term string, v any) *condition {
	if applies {
		c.terms = append(c.terms, strings.ReplaceAll(term, "?", c.arg(v)))
	}
	return c
}

func (c *condition) String() string { return cmp.Or(strings.Join(c.terms, " AND "), "TRUE") }

// text scans a bytea column into a string.
func text(s *string) any { return (*textScanner)(s) }

type textScanner string

func (s *textScanner) ScanBytes(v []byte) error { *s = textScanner(v); return nil }

// instant scans Unix nanoseconds into a time of this process, and NULL into the zero time.
func (d *database) instant(t *time.Time) any { return &timeScanner{d, t} }

type timeScanner struct {
	d *database
	t *time.Time
}

func (s *timeScanner) ScanInt64(v pgtype.Int8) error {
	if *s.t = (time.Time{}); v.Valid {
		*s.t = s.d.time(v.Int64)
	}
	return nil
}
