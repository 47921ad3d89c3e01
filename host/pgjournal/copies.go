// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var _ host.Journal = (*Journal)(nil)

// Write implements [host.Journal]. It does not reschedule or remove an entry that another
// replica has claimed, or whose claim this replica has lost.
func (j *Journal) Write(ctx context.Context, batch host.JournalBatch) (ids []string, err error) {
	d := j.db
	letters := make([]letterRow, len(batch.DeadLetters))
	for i := range letters {
		if letters[i], err = d.letterRow(&batch.DeadLetters[i]); err != nil {
			return nil, d.wrapError(err)
		}
	}
	rescheduled, rows := latestByID(batch.Reschedule, func(e *host.JournalEntry) (string, []any) {
		return e.ID, []any{d.toDBNanos(e.Due), e.Failures, []byte(e.Reason)}
	})
	if err := j.writeFenced(ctx, func(b *pgx.Batch, f *fence) {
		d.findCopies(b, d.insertCopies(b, copyRows(batch.Add)), &ids)
		f.queueChange(b, "DELETE FROM longshore.entries", false, batch.Remove) // delete first, because the UPDATE below ends claims
		queueRows(b, "UPDATE longshore.entries SET "+clearClaim+`, damaged = false, due = u.due, failures = u.failures, reason = u.reason
			FROM unnest($5::bigint[], $6::bigint[], $7::bigint[], $8::bytea[]) u (entry, due, failures, reason)
			WHERE id = entry AND NOT local AND `+fenceCondition, rows, f.args(rescheduled)...)
		d.insertLetters(b, f, letters)
	}); isUnavailable(err) {
		return nil, unavailableError{err} // tells the host that the batch may have been committed
	} else if err != nil {
		return nil, err
	}
	return ids, nil
}

// latestByID returns the distinct IDs of the entries, and a row of parameters for each
// ID. If an ID is repeated, its last entry wins, because an UPDATE would pick an
// arbitrary one. Each row starts with the ID.
func latestByID[T any](entries []T, row func(*T) (id string, columns []any)) (ids []string, rows [][]any) {
	seen := make(map[string]bool, len(entries))
	for i := range slices.Backward(entries) {
		if id, columns := row(&entries[i]); !seen[id] {
			seen[id], ids, rows = true, append(ids, id), append(rows, append([]any{stored.ParseID(id)}, columns...))
		}
	}
	return ids, rows
}

func copyRows(entries []host.JournalEntry) []entryRow {
	rows := make([]entryRow, len(entries))
	for i := range entries {
		c := &entries[i].Copy
		rows[i] = entryRow{JournalEntry: entries[i], endpoint: c.To.Endpoint, subscription: c.Subscription, size: c.Message.Size(), body: stored.AppendCopy(nil, c)}
	}
	return rows
}

// insertCopies adds statements to the batch that insert the copies. It returns the
// value of each copy's dedup column.
func (d *database) insertCopies(b *pgx.Batch, copies []entryRow) (dedups [][]byte) {
	queues, rows := d.newQueueSet(), make([][]any, len(copies))
	for i := range copies {
		e := &copies[i]
		dedups = append(dedups, d.dedupValue("copy", e.Key))
		body, history := e.splitHistory()
		rows[i] = []any{
			queues.id(false, e.endpoint, ""), d.toDBNanos(e.Due), e.size, int64(e.Attempt), e.Failures,
			[]byte(e.subscription), dedups[i], []byte(e.Key), []byte(e.Reason), body, history,
		}
	}
	queues.create(b)
	queueRows(b, `INSERT INTO longshore.entries (service, local, queue, due, size, attempt, failures, subscription, dedup, key, reason, body, history)
		SELECT $1, false, * FROM unnest($2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bigint[], $7::bytea[], $8::bytea[], $9::bytea[], $10::bytea[], $11::bytea[], $12::bytea[])
		ON CONFLICT (dedup) WHERE dedup IS NOT NULL DO NOTHING`, rows, d.service)
	return dedups
}

// findCopies adds a query to the batch that finds the entry ID for each dedup value.
func (d *database) findCopies(b *pgx.Batch, dedups [][]byte, ids *[]string) {
	if len(dedups) > 0 {
		b.Queue("SELECT ARRAY(SELECT (SELECT id::text FROM longshore.entries WHERE dedup = d) FROM unnest($1::bytea[]) d)", dedups).QueryRow(scanInto(ids))
	}
}

// Claim implements [host.Journal]. A lease also ends when its replica leaves or is taken over.
func (j *Journal) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	d := j.db
	rows, err := j.claimEntries(ctx, mayBeLost, claimQuery, func(owner int64) []any {
		return []any{d.copyQueueID(c.Endpoint), owner, d.toDBNanos(c.Now), d.toDBNanos(c.Now.Add(c.Lease)), max(c.Messages, 0), 0, c.Bytes, []int64{}}
	})
	return copiesOf(rows), err
}

func copiesOf(rows []entryRow) (entries []host.JournalEntry) {
	for i := range rows {
		entries = append(entries, rows[i].JournalEntry)
	}
	return entries
}

// Stats implements [host.Journal]. The result is sorted by endpoint. It omits
// endpoints that another live replica serves and this one does not.
func (j *Journal) Stats(ctx context.Context) ([]host.JournalStats, error) {
	if err := j.releaseUnknownClaims(ctx); err != nil {
		return nil, err
	}
	all, err := j.db.stats(ctx)
	return slices.DeleteFunc(all, func(s host.JournalStats) bool {
		return j.replica.servedElsewhere(core.Destination{Endpoint: s.Endpoint})
	}), j.db.wrapError(err)
}

// scheduledCopies is SQL for the number of scheduled messages in the queue q. The value is clamped, because
// the stored count is wrong if an older release has moved the queue's entries.
const scheduledCopies = "greatest(least(q.scheduled, entries - parked), 0)"

// stats returns the totals of the copies.
func (d *database) stats(ctx context.Context) (all []host.JournalStats, err error) {
	var s host.JournalStats
	err = d.eachRow(ctx, "SELECT endpoint, entries - parked, "+scheduledCopies+", parked, least("+earliestDue+", "+earliestLease+`, $2)
		FROM longshore.queues q WHERE service = $1 AND NOT local AND entries > 0 ORDER BY endpoint`, []any{d.service, neverDue},
		[]any{scanText(&s.Endpoint), &s.Waiting, &s.Scheduled, &s.Parked, d.scanTime(&s.NextDue)}, func() {
			s.Waiting -= s.Scheduled
			all = append(all, s)
		})
	return all, err
}
