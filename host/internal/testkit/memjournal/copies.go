// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Write implements [journaltype.Journal].
func (j *Journal) Write(ctx context.Context, b journaltype.JournalBatch) ([]string, error) {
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

// Claim implements [journaltype.Journal].
func (j *Journal) Claim(ctx context.Context, c journaltype.JournalClaim) ([]journaltype.JournalEntry, error) {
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

func asCopies(taken []entry) (entries []journaltype.JournalEntry) {
	for i := range taken {
		entries = append(entries, taken[i].asCopy())
	}
	return entries
}

// Stats implements [journaltype.Journal].
func (j *Journal) Stats(ctx context.Context) ([]journaltype.JournalStats, error) {
	if err := j.releaseUnknownClaims(ctx); err != nil {
		return nil, err
	}
	return query(ctx, j, CallStats, func() (all []journaltype.JournalStats) {
		for _, q := range j.db.queues(false) {
			if !j.servedElsewhere(q.at) {
				all = append(all, j.db.copyStats(q))
			}
		}
		return all
	})
}

func (d *Database) copyStats(q queue) journaltype.JournalStats {
	s := journaltype.JournalStats{Endpoint: q.at.Endpoint}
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
