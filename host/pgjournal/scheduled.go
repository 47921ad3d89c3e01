// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// upsertScheduled stores or replaces a named message. scheduledRow returns its parameters.
	upsertScheduled = `INSERT INTO longshore.scheduled (service, name, endpoint, due, size, body) VALUES ($1, $2, $3, $4, $5, $6)
		ON CONFLICT (service, name) DO UPDATE SET endpoint = excluded.endpoint, due = excluded.due, size = excluded.size, body = excluded.body`
	cancelScheduled = "SELECT longshore.cancel_scheduled($1, $2)"

	// briefLockWait sets a short lock timeout, so that one message locked by the application cannot delay the others.
	briefLockWait = "SELECT set_config('lock_timeout', '20ms', true)"
	// gentleScans keeps a full-table count from using more than one processor.
	gentleScans = "SELECT set_config('jit', 'off', true), set_config('max_parallel_workers_per_gather', '0', true)"
)

// claimScheduled moves due named messages to the entries table, and returns their new IDs. Its parameters are the
// service, replica, endpoint, queue ID, current time, end of the lease, and the limits in messages and bytes.
var claimScheduled = `WITH queue AS (
	INSERT INTO longshore.queues (service, id, local, endpoint, subscription) VALUES ($1, $4, false, $3, '') ON CONFLICT DO NOTHING
), taken AS (
	DELETE FROM longshore.scheduled WHERE ` + isLiveSQL("$2") + ` AND ctid = ANY(ARRAY(SELECT place FROM ` +
	limitByBytes("SELECT ctid AS place, due, size FROM longshore.scheduled WHERE service = $1 "+
		"AND endpoint = $3 AND due <= $5 ORDER BY due LIMIT $7 FOR UPDATE SKIP LOCKED", "due", "$8") + ` due))
	RETURNING due, size, body
), added AS (
	INSERT INTO longshore.entries (service, owner, queue, lease, local, subscription, key, due, size, body)
	SELECT $1, $2, $4, $6, false, '', '', due, size, body FROM taken RETURNING id, due
) SELECT ARRAY(SELECT id FROM added ORDER BY due, id)`

// Schedule gives package host access to the messages that are scheduled by name. Like
// [Journal.Shared], it is not for applications.
func (j *Journal) Schedule() schedule.Store { return scheduleStore{j} }

// scheduleStore implements schedule.Store.
type scheduleStore struct{ j *Journal }

// scheduledRow returns the parameters of upsertScheduled. They have only types that every SQL
// driver accepts.
func (d *database) scheduledRow(m *stored.Outgoing) []any {
	body := stored.AppendCopy(nil, &m.Copy)
	return []any{d.service, []byte(m.Name), []byte(m.Copy.To.Endpoint), d.toDBNanos(m.Due), int64(m.Copy.Message.Size()), body}
}

func (s scheduleStore) Write(ctx context.Context, changes []schedule.Change) ([]bool, error) {
	d, found := s.j.db, make([]bool, len(changes))
	err := d.scheduleLock.with(ctx, func() error {
		return d.transactDurably(ctx, s.j.replica.view.Load().Lease.Owner, func(b *pgx.Batch) {
			b.Queue(briefLockWait)
			for i, c := range changes {
				if c.Message != nil {
					b.Queue(upsertScheduled, d.scheduledRow(c.Message)...)
				} else {
					b.Queue(cancelScheduled, d.service, []byte(c.Name)).QueryRow(scanInto(&found[i]))
				}
			}
		})
	})
	if isLockTimeout(err) || isConflict(err) {
		return nil, schedule.ErrLocked
	}
	return found, d.wrapError(err)
}

func (s scheduleStore) NextDue(ctx context.Context, endpoints []string) (map[string]time.Time, error) {
	const query = "SELECT e, (SELECT due FROM longshore.scheduled WHERE service = $1 AND endpoint = e ORDER BY due LIMIT 1) FROM unnest($2::bytea[]) e"
	var (
		d        = s.j.db
		names    [][]byte
		endpoint string
		due      time.Time
	)
	for _, e := range endpoints {
		names = append(names, []byte(e))
	}
	next := make(map[string]time.Time)
	err := d.scheduleLock.with(ctx, func() error {
		return d.eachRow(ctx, query, []any{d.service, names}, []any{scanText(&endpoint), d.scanTime(&due)}, func() {
			if !due.IsZero() {
				next[endpoint] = due
			}
		})
	})
	return next, d.wrapError(err)
}

// Claim commits durably. If a crash undid the claim, an already published message could still be cancelled.
func (s scheduleStore) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	d := s.j.db
	rows, err := s.j.claimEntries(ctx, durably, claimScheduled, func(owner int64) []any {
		return []any{d.service, owner, []byte(c.Endpoint), d.copyQueueID(c.Endpoint), d.toDBNanos(c.Now), d.toDBNanos(c.Now.Add(c.Lease)), max(c.Messages, 0), c.Bytes}
	})
	return copiesOf(rows), err
}

// Count does not force an index scan, because that is far slower than a sequential scan for rows that have
// not been vacuumed yet.
func (s scheduleStore) Count(ctx context.Context) (map[string]int, error) {
	var (
		d        = s.j.db
		endpoint string
		n        int
	)
	counts := make(map[string]int)
	err := d.searchLock.with(ctx, func() error {
		return d.transact(ctx, 0, func(b *pgx.Batch) {
			b.Queue(gentleScans)
			queueEach(b, "SELECT endpoint, count(*) FROM longshore.scheduled WHERE service = $1 GROUP BY 1", []any{d.service},
				[]any{scanText(&endpoint), &n}, func() { counts[endpoint] = n })
		})
	})
	return counts, d.wrapError(err)
}
