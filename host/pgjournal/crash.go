// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// silentAfter is how long a replica may miss heartbeats before the others look for a message that
// crashed it. It is shorter than a broker usually takes to reassign that replica's messages.
const silentAfter = 3 * heartbeatInterval

// CrashMarks implements [localretry.Store]. It returns the marks of this replica and of
// crashed replicas. A key's count is the highest stored count, or the number of crashed
// replicas with that key if that is higher.
func (j *Journal) CrashMarks(ctx context.Context) (map[string]int, error) {
	marks := make(map[string]int)
	err := j.db.transact(ctx, 0, func(b *pgx.Batch) {
		b.Queue(`SELECT key, greatest(max(count), count(crashed)) FROM longshore.crash_marks
			WHERE service = $1 AND (crashed IS NOT NULL OR replica = $2) GROUP BY key`, j.db.service, j.replica.view.Load().Lease.Owner).
			Query(func(rows pgx.Rows) error { return scanCounts(rows, marks) })
	})
	return marks, j.db.wrapError(err)
}

// SetCrashMark implements [localretry.Store].
func (j *Journal) SetCrashMark(ctx context.Context, key string, count int) error {
	d := j.db
	owner, err := j.replica.ownerID(ctx)
	if err != nil {
		return err
	}
	return d.wrapError(d.transact(ctx, owner, func(b *pgx.Batch) {
		b.Queue(asyncCommit)
		if count == 0 {
			b.Queue("DELETE FROM longshore.crash_marks WHERE service = $1 AND hash = $2 AND (crashed IS NOT NULL OR replica = $3)", d.service, hash(key), owner)
			return
		}
		b.Queue(`INSERT INTO longshore.crash_marks (service, hash, replica, key, count) SELECT $1, $2, $3::int, $4, $5::int WHERE `+isLiveSQL("$3")+`
			ON CONFLICT (service, hash, replica) DO UPDATE SET count = $5`, d.service, hash(key), owner, []byte(key), count)
	}))
}

// CrashCount implements shared.Membership.
func (s sharedStore) CrashCount(ctx context.Context, key string, within time.Duration) (count int, certain bool, err error) {
	d := s.j.db
	err = d.eachRow(ctx, `SELECT coalesce(max(count) FILTER (WHERE crashed IS NOT NULL), 0), count(r.id) = 0
		FROM longshore.crash_marks m LEFT JOIN longshore.replicas r ON r.id = m.replica AND r.id <> $3 AND r.seen <= now() - $4::interval
		WHERE m.service = $1 AND hash = $2`, []any{d.service, hash(key), s.View().Lease.Owner, within}, []any{&count, &certain}, func() {})
	return count, certain, d.wrapError(err)
}

// readCrashes adds a query to the batch for the crash marks of replicas that have
// crashed. It includes replicas that have only missed heartbeats so far, so that every
// replica knows their marks before a takeover.
func (d *database) readCrashes(b *pgx.Batch, into map[string]int) {
	b.Queue(`SELECT key, greatest(max(count), count(*)) FROM longshore.crash_marks m WHERE service = $1
		AND NOT EXISTS (SELECT FROM longshore.replicas WHERE id = m.replica AND seen > now() - $2::interval) GROUP BY key`,
		d.service, silentAfter).Query(func(rows pgx.Rows) error { return scanCounts(rows, into) })
}

// scanCounts reads rows of a name and a number.
func scanCounts(rows pgx.Rows, into map[string]int) error {
	var name []byte
	var n int
	_, err := pgx.ForEachRow(rows, []any{&name, &n}, func() error { into[string(name)] = n; return nil })
	return err
}
