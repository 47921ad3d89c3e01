// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// A host calls the methods in this file only if the journal is wrapped in a type that
// does not implement host.BatchJournal. The host then keeps waiting copies in memory,
// so their rows stay claimed until they are due.

// Store implements [host.Journal].
func (j *Journal) Store(ctx context.Context, c host.Copy, delay time.Duration) (string, error) {
	var id, server int64
	err := j.withWriteLock(ctx, func(owner int64) error {
		err := j.db.transactLocked(ctx, owner, func(b *pgx.Batch) {
			dedups := j.db.insertCopies(b, copyRows([]host.JournalEntry{{Copy: c, Due: time.Now().Add(delay)}}))
			b.Queue("UPDATE longshore.entries SET owner = (SELECT $2::int WHERE "+isLiveSQL("$2")+"), lease = due WHERE dedup = $1 RETURNING id", dedups[0], owner).QueryRow(scanInto(&id))
			readServerStart(b, &server)
		})
		if err == nil {
			j.claims.add(owner, server, []int64{id})
		}
		return err
	})
	if err != nil {
		return "", err
	}
	return stored.FormatID(id), nil
}

// Forget implements [host.Journal].
func (j *Journal) Forget(ctx context.Context, row string) error {
	_, err := j.Write(ctx, host.JournalBatch{Remove: []string{row}})
	return err
}

// Park implements [host.Journal].
func (j *Journal) Park(ctx context.Context, c host.Copy, row, reason string) error {
	now, exists := time.Now(), false
	err := j.writeFenced(ctx, func(b *pgx.Batch, f *fence) {
		b.Queue("UPDATE longshore.entries SET "+clearClaim+", failures = failures + 1, due = $5, reason = $6 WHERE NOT local AND "+fenceCondition,
			f.args([]string{row}, j.db.toDBNanos(now), []byte(reason))...)
		b.Queue("SELECT EXISTS (SELECT FROM longshore.entries WHERE service = $1 AND id = $2 AND NOT local)", j.db.service, stored.ParseID(row)).QueryRow(scanInto(&exists))
	})
	if err == nil && !exists {
		_, err = j.Write(ctx, host.JournalBatch{Add: []host.JournalEntry{{Copy: c, Due: now, Failures: 1, Reason: reason}}})
	}
	return err
}

// Due implements [host.Journal]. It returns the copies that no replica has claimed, except parked ones.
func (j *Journal) Due(ctx context.Context, n int) ([]host.Row, error) {
	taken, err := j.claimEntries(ctx, mayBeLost, `WITH taken AS (UPDATE longshore.entries SET owner = $2, lease = due WHERE id = ANY(ARRAY(
		SELECT id FROM longshore.entries WHERE service = $1 AND NOT local AND owner IS NULL AND failures <= 0 AND `+isLiveSQL("$2")+` ORDER BY id LIMIT $3)) RETURNING id)
		SELECT array_agg(id ORDER BY id) FROM taken`, func(owner int64) []any { return []any{j.db.service, owner, max(n, 0)} })
	rows := make([]host.Row, len(taken))
	for i := range taken {
		rows[i] = host.Row{ID: taken[i].ID, Copy: taken[i].Copy, Delay: time.Until(taken[i].Due)}
	}
	return rows, err
}
