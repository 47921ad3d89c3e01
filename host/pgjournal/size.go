// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	sizeInterval = 30 * time.Second
	// maxSizedTables limits how many tables the size metric reports, in case other programs add tables to the schema.
	maxSizedTables = 32

	// The rate of new inbox rows is averaged over at most rateWindow and maxCountedMarks rows, so that the query
	// stays cheap. minRateWindow keeps a short burst from counting as a high rate.
	rateWindow      = 10 * time.Minute
	minRateWindow   = time.Minute
	maxCountedMarks = 50_000
)

// tableSizes holds the size in bytes of each table in the schema, including its indexes.
type tableSizes struct {
	bytes atomic.Pointer[map[string]int64]
	tried time.Time // when measureTables last tried to read the sizes; only the maintenance loop uses it
}

// latest returns the sizes by table name, or nil before the first measurement. The result must not be modified.
func (s *tableSizes) latest() map[string]int64 {
	if bytes := s.bytes.Load(); bytes != nil {
		return *bytes
	}
	return nil
}

// measureTables updates d.sizes, at most once in sizeInterval. It keeps the old sizes if a table is
// locked, as by a migration or VACUUM FULL.
func (d *database) measureTables(ctx context.Context) {
	if time.Since(d.sizes.tried) < sizeInterval {
		return
	}
	d.sizes.tried = time.Now()
	var (
		table string
		size  int64
	)
	bytes := make(map[string]int64)
	err := d.transact(ctx, 0, func(b *pgx.Batch) {
		b.Queue("SELECT set_config('lock_timeout', '1ms', true)")
		queueEach(b, `SELECT relname, coalesce(pg_total_relation_size(oid), 0) FROM pg_class
			WHERE relnamespace = 'longshore'::regnamespace AND relkind = 'r' ORDER BY oid LIMIT $1`,
			[]any{maxSizedTables}, []any{&table, &size}, func() { bytes[table] = size })
	})
	if err == nil {
		d.sizes.bytes.Store(&bytes)
	}
}

// countRecentMarks counts the inbox rows that were recently written with the retention $2. Those rows expire just
// before now() + $2, but so do some older rows with a longer retention. To correct for the older rows, the query
// subtracts the rows that expire in an equal span just after that time.
const countRecentMarks = `
WITH recent AS (
	SELECT count(*) AS marks, now() + $2::interval - min(expires) AS span FROM (
		SELECT expires FROM longshore.inbox WHERE service = $1 AND expires <= now() + $2::interval AND expires > now() + $2::interval - $3::interval
		ORDER BY expires DESC LIMIT $4) m
)
SELECT marks, marks - (SELECT count(*) FROM (
		SELECT FROM longshore.inbox WHERE service = $1 AND expires > now() + $2::interval AND expires <= now() + $2::interval + span
		ORDER BY expires LIMIT $4) m),
	coalesce(span, '0')
FROM recent`

// MarkRate implements operator.Replicated.
func (a admin) MarkRate(ctx context.Context, retention time.Duration) (perSecond float64, err error) {
	var (
		counted, written int
		span             time.Duration
	)
	err = a.read(ctx, func() error {
		args := []any{a.d.service, retention, rateWindow, maxCountedMarks}
		return a.d.eachRow(ctx, countRecentMarks, args, []any{&counted, &written, &span}, func() {})
	})
	if counted < maxCountedMarks {
		span = max(span, min(minRateWindow, retention))
	}
	if err != nil || written <= 0 || span <= 0 {
		return 0, err
	}
	return float64(written) / span.Seconds(), nil
}
