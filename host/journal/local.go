// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"math"
	"time"

	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// WriteLocal implements [localretry.Store]. It applies Add last, so a batch can replace
// an entry by one with the same Key. Within a batch, IDs follow the order of Add only
// for entries with the same order key or the same Awaits. It declines to claim a new entry
// that has a Key. After an error nothing has changed, not even the claims.
// It syncs only the batches that must survive a power failure.
func (j *Journal) WriteLocal(ctx context.Context, b localretry.Batch) error {
	released, removed := stored.ParseIDs(b.Release), stored.ParseIDs(b.Remove)
	for i := range b.Reschedule {
		released = append(released, stored.ParseID(b.Reschedule[i].ID))
	}
	var replaced int
	for i := range b.DeadLetters {
		if id := b.DeadLetters[i].Replaces; id != "" {
			removed = append(removed, stored.ParseID(id))
			replaced++
		}
	}
	j.claimsMu.Lock()
	defer j.claimsMu.Unlock()
	ended, claimed := j.claims.remove(released), make(claims)
	share := shareFor(len(b.Add)+len(b.DeadLetters)-replaced, len(b.Reschedule)+replaced)
	err := j.db.writeBatch(ctx, &b, share, func() error {
		if err := j.db.rescheduleLocal(b.Reschedule); err != nil {
			return err
		}
		if err := j.db.rewindCursors(released); err != nil {
			return err
		}
		for queue := range ended {
			if err := j.db.storeClaims(queue, j.claims[queue], nil); err != nil {
				return err
			}
		}
		if err := j.db.removeLocal(removed); err != nil {
			return err
		}
		if err := j.db.addLocalLetters(b.DeadLetters); err != nil {
			return err
		}
		clear(claimed) // a full disk repeats the transaction
		if err := j.db.addLocal(b.Add, claimed); err != nil {
			return err
		}
		for queue := range claimed {
			if err := j.db.storeClaims(queue, j.claims[queue], claimed.of(queue)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		for queue, ids := range ended {
			j.claims.add(queue, ids)
		}
		return err
	}
	j.claims.remove(removed)
	for queue := range claimed {
		j.claims.add(queue, claimed.of(queue))
	}
	return nil
}

// ClaimLocal implements [localretry.Store]. For each order key, it returns held entries
// only up to the first one that is claimed, damaged, due later than c.Now or awaits
// a destination other than c.Awaits.
func (j *Journal) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	j.claimsMu.Lock()
	defer j.claimsMu.Unlock()
	var taken claimer
	if err := j.db.write(ctx, unsynced, func() error {
		taken = claimer{db: j.db, Claim: c}
		return taken.run(j.claims)
	}); err != nil {
		return nil, err
	}
	j.claims.add(taken.queue.id, taken.ids)
	return taken.entries, nil
}

// LocalStats implements [localretry.Store]. The result is sorted by endpoint and subscription.
func (j *Journal) LocalStats(ctx context.Context) (all []localretry.Stats, err error) {
	j.claimsMu.Lock()
	defer j.claimsMu.Unlock()
	err = j.db.read(ctx, func() (err error) { all, err = j.db.localStats(j.claims, true); return err })
	return all, err
}

// localStats returns the totals of each queue. It uses the queue cursors only if isHost is true, because
// a cursor skips the entries that the host has claimed, and stays in the file after the host exits.
func (d *database) localStats(claimed claims, isHost bool) (all []localretry.Stats, err error) {
	var s localretry.Stats
	var q localQueue
	var queues []localQueue
	if err := d.eachRow("SELECT id, cursor, endpoint, subscription, waiting, held, lines FROM local_queues WHERE waiting + lines > 0 ORDER BY endpoint, subscription",
		nil, []any{&q.id, &q.cursor, &s.Endpoint, &s.Subscription, &s.Waiting, &s.Held, &s.HeldKeys},
		func() bool { all, queues = append(all, s), append(queues, q); return true }); err != nil {
		return nil, err
	}
	for i, q := range queues {
		q.claimed = claimed[q.id]
		if !isHost {
			q.cursor = math.MinInt64
		}
		ids, due, err := d.findDue(q, neverDue, 1)
		if err != nil {
			return nil, err
		}
		if len(ids) > 0 {
			all[i].NextDue = time.Unix(0, due)
		}
		if all[i].Waits, err = d.waitStats(q); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// HeldKeys implements [localretry.Store]. It reads one page at a time and holds no lock
// during callbacks, so they may use the journal.
func (j *Journal) HeldKeys(ctx context.Context, endpoint, subscription string, each func(key string, entries int)) error {
	type line struct {
		key    string
		length int
	}
	for last := (line{}); ; {
		var page []line
		if err := j.db.read(ctx, func() error {
			return j.db.eachRow("SELECT key, entries + letters FROM local_lines WHERE queue = ("+queueByName+") AND key > ? ORDER BY key",
				[]any{endpoint, subscription, last.key}, []any{&last.key, &last.length},
				func() bool { page = append(page, last); return len(page) < stored.PageEntries })
		}); err != nil || len(page) == 0 {
			return err
		}
		for _, l := range page {
			each(l.key, l.length)
		}
	}
}

// CrashMarks implements [localretry.Store].
func (j *Journal) CrashMarks(ctx context.Context) (map[string]int, error) {
	var key string
	var count int
	marks := make(map[string]int)
	err := j.db.read(ctx, func() error {
		return j.db.eachRow("SELECT key, count FROM crash_marks", nil, []any{&key, &count}, func() bool { marks[key] = count; return true })
	})
	return marks, err
}

// SetCrashMark implements [localretry.Store].
func (j *Journal) SetCrashMark(ctx context.Context, key string, count int) error {
	return j.db.write(ctx, unsynced, func() (err error) {
		if count == 0 {
			_, err = j.db.exec("DELETE FROM crash_marks WHERE key = ?", key)
		} else {
			_, err = j.db.exec("REPLACE INTO crash_marks VALUES (?, ?)", key, count)
		}
		return err
	})
}
