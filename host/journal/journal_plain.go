// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"math"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// A host calls the methods in this file only if the journal is wrapped in a type that
// does not implement host.BatchJournal.

// Store implements [host.Journal].
func (j *Journal) Store(ctx context.Context, c host.Copy, delay time.Duration) (string, error) {
	ids, err := j.Write(ctx, host.JournalBatch{Add: []host.JournalEntry{{Copy: c, Due: time.Now().Add(delay)}}})
	if err != nil {
		return "", err
	}
	return ids[0], nil
}

// Forget implements [host.Journal].
func (j *Journal) Forget(ctx context.Context, row string) error {
	_, err := j.Write(ctx, host.JournalBatch{Remove: []string{row}})
	return err
}

// Park implements [host.Journal].
func (j *Journal) Park(ctx context.Context, c host.Copy, row, reason string) error {
	return j.db.write(ctx, synced, func() error {
		now := time.Now()
		changed, err := j.db.park([]string{row}, stored.Nanos(now), reason)
		if err == nil && changed == 0 {
			_, err = j.db.addCopies([]host.JournalEntry{{Copy: c, Due: now, Failures: 1, Reason: reason}})
		}
		return err
	})
}

// Due implements [host.Journal]. It returns entries stored before [Open], except parked ones.
func (j *Journal) Due(ctx context.Context, n int) ([]host.Row, error) {
	j.dueMu.Lock()
	defer j.dueMu.Unlock()
	var entries []host.JournalEntry
	err := j.db.write(ctx, unsynced, func() (err error) {
		entries, err = j.db.readIntact("id > ? AND id <= ? AND failures <= 0 ORDER BY id", []any{j.dueCursor, j.lastIDAtOpen}, n, math.MaxInt64)
		return err
	})
	if err != nil {
		return nil, err
	}
	rows := make([]host.Row, len(entries))
	for i, e := range entries {
		rows[i] = host.Row{ID: e.ID, Copy: e.Copy, Delay: time.Until(e.Due)}
		j.dueCursor = stored.ParseID(e.ID)
	}
	return rows, nil
}
