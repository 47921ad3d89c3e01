// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Write implements [host.BatchJournal].
func (j *Journal) Write(ctx context.Context, b host.JournalBatch) ([]string, error) {
	changed := slices.Clone(b.Remove)
	for i := range b.Reschedule {
		changed = append(changed, b.Reschedule[i].ID)
	}
	var ids []string
	err := j.writeFenced(ctx, CallWrite, changed, func(f fence) error {
		for i := range b.Add {
			ids = append(ids, stored.FormatID(j.db.insertCopy(j.name, &b.Add[i]).id))
		}
		for _, id := range b.Remove {
			if e := f.entry(id, false); e != nil {
				j.db.remove(j.name, e)
			}
		}
		for i := range b.Reschedule {
			r := &b.Reschedule[i]
			if e := f.entry(r.ID, false); e != nil {
				e.release()
				e.due, e.copied.Failures, e.copied.Reason = r.Due, r.Failures, r.Reason
				j.db.report(j.name, Rescheduled, e.message())
			}
		}
		for i := range b.DeadLetters {
			j.db.insertLetter(j.name, localretry.DeadLetter{Letter: b.DeadLetters[i]})
		}
		j.db.sync()
		return nil
	})
	if err != nil {
		return nil, err
	}
	return ids, nil
}

// availableAt returns when a copy can be claimed.
func (e *entry) availableAt() time.Time {
	if e.owner != 0 {
		return e.lease
	}
	return e.due
}

// Claim implements [host.BatchJournal].
func (j *Journal) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	taken, err := j.claimEntries(ctx, func(int64) (due []*entry) {
		for _, e := range j.db.entries {
			if e.queue == copyQueue(c.Endpoint) && !e.availableAt().After(c.Now) {
				due = append(due, e)
			}
		}
		due, _ = earliest(due, c.Messages, c.Bytes)
		for _, e := range due {
			e.lease = c.Now.Add(c.Lease)
		}
		return due
	})
	return asCopies(taken), err
}

func asCopies(taken []entry) (entries []host.JournalEntry) {
	for i := range taken {
		entries = append(entries, taken[i].asCopy())
	}
	return entries
}

// Stats implements [host.BatchJournal].
func (j *Journal) Stats(ctx context.Context) ([]host.JournalStats, error) {
	if err := j.releaseUnknownClaims(ctx); err != nil {
		return nil, err
	}
	return query(ctx, j, CallStats, func() (all []host.JournalStats) {
		for _, q := range j.db.queues(false) {
			if !j.servedElsewhere(q.at) {
				all = append(all, j.db.copyStats(q))
			}
		}
		return all
	})
}

func (d *Database) copyStats(q queue) host.JournalStats {
	s := host.JournalStats{Endpoint: q.at.Endpoint}
	for _, e := range d.entries {
		if e.queue != q {
			continue
		}
		s.NextDue = clock.Earliest(s.NextDue, e.availableAt())
		switch {
		case e.copied.Failures > 0:
			s.Parked++
		case stored.IsScheduled(&e.copied):
			s.Scheduled++
		default:
			s.Waiting++
		}
	}
	return s
}

// Store implements [host.Journal].
func (j *Journal) Store(ctx context.Context, c host.Copy, delay time.Duration) (string, error) {
	taken, err := j.claimEntries(ctx, func(int64) []*entry {
		e := j.db.insertCopy(j.name, &host.JournalEntry{Copy: c, Due: time.Now().Add(delay)})
		e.lease = e.due
		j.db.sync()
		return []*entry{e}
	})
	if err != nil {
		return "", err
	}
	if len(taken) == 0 {
		return "", unavailable(CallClaim, errLeaseExpired)
	}
	return stored.FormatID(taken[0].id), nil
}

// Forget implements [host.Journal].
func (j *Journal) Forget(ctx context.Context, row string) error {
	_, err := j.Write(ctx, host.JournalBatch{Remove: []string{row}})
	return err
}

// Park implements [host.Journal].
func (j *Journal) Park(ctx context.Context, c host.Copy, row, reason string) error {
	parked := host.JournalEntry{ID: row, Copy: c, Due: time.Now(), Failures: 1, Reason: reason}
	b := host.JournalBatch{Reschedule: []host.JournalEntry{parked}}
	if row == "" {
		b = host.JournalBatch{Add: []host.JournalEntry{parked}}
	}
	_, err := j.Write(ctx, b)
	return err
}

// Due implements [host.Journal].
func (j *Journal) Due(ctx context.Context, n int) ([]host.Row, error) {
	taken, err := j.claimEntries(ctx, func(int64) (free []*entry) {
		for _, e := range j.db.entries {
			if !e.local && e.owner == 0 && e.copied.Failures == 0 && len(free) < n {
				e.lease = e.due
				free = append(free, e)
			}
		}
		return free
	})
	var rows []host.Row
	for i := range taken {
		c := taken[i].asCopy()
		rows = append(rows, host.Row{ID: c.ID, Copy: c.Copy, Delay: time.Until(c.Due)})
	}
	return rows, err
}
