// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/host/localretry"
)

// WriteLocal implements [localretry.Store]. It applies Add last, so a batch can replace an entry
// by one with the same Key.
//
// It does not change an entry that another replica has claimed, or whose claim this replica has
// lost. It stores a dead letter that replaces an entry only if it can remove that entry.
func (j *Journal) WriteLocal(ctx context.Context, batch localretry.Batch) (err error) {
	d, removed := j.db, slices.Clip(batch.Remove)
	letters := make([]letterRow, len(batch.DeadLetters))
	for i := range letters {
		l := &batch.DeadLetters[i]
		if letters[i], err = d.letterRow(&l.Letter); err != nil {
			return d.describe(err)
		}
		if letters[i].replaces = l.Replaces; l.Replaces != "" {
			removed = append(removed, l.Replaces)
		}
		if l.HoldKey != "" {
			letters[i].holds = []string{l.HoldKey}
		}
	}
	rescheduled, rows := latestByID(batch.Reschedule, func(e *localretry.Entry) (string, []any) {
		return e.ID, []any{d.nanos(e.Due), stored.AppendLocal(nil, e)}
	})
	added := make([]entryRow, len(batch.Add))
	for i := range added {
		e := &batch.Add[i]
		added[i] = entryRow{
			JournalEntry: host.JournalEntry{Due: e.Due, Key: e.Key}, endpoint: e.Endpoint, subscription: e.Subscription, orderKey: e.OrderKey,
			size: e.Message.Size(), body: stored.AppendLocal(nil, e),
		}
	}
	return j.settle(ctx, func(b *pgx.Batch, f *fence) {
		d.insertLetters(b, f, letters)
		f.queue(b, "DELETE FROM longshore.entries", true, removed)
		queueRows(b, "UPDATE longshore.entries SET "+unclaim+`, damaged = false, recovered = false, due = u.due, body = u.body
			FROM unnest($5::bigint[], $6::bigint[], $7::bytea[]) u (entry, due, body) WHERE id = entry AND local AND `+fenced, rows, f.args(rescheduled)...)
		f.queue(b, "UPDATE longshore.entries SET "+unclaim, true, batch.Release)
		d.insertLocal(b, added)
	})
}

// insertLocal queues the insertion of local retries, in order.
func (d *database) insertLocal(b *pgx.Batch, entries []entryRow) {
	queues, rows := d.newQueueSet(), make([][]any, len(entries))
	for i := range entries {
		e := &entries[i]
		var line, dedup any
		if e.orderKey != "" {
			line = d.line(e.endpoint, e.subscription, e.orderKey)
		}
		if e.Key != "" {
			dedup = d.dedup("local", e.Key)
		}
		rows[i] = []any{queues.id(true, e.endpoint, e.subscription), line, d.nanos(e.Due), e.size, []byte(e.subscription), dedup, []byte(e.Key), []byte(e.orderKey), e.body}
	}
	queues.create(b)
	queueRows(b, `INSERT INTO longshore.entries (service, local, held, queue, line, due, size, subscription, dedup, key, order_key, body)
		SELECT $1, true, line IS NOT NULL, * FROM unnest($2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bytea[], $7::bytea[], $8::bytea[], $9::bytea[], $10::bytea[])
		u (queue, line) ON CONFLICT (dedup) WHERE dedup IS NOT NULL DO NOTHING`, rows, d.service)
}

// ClaimLocal implements [localretry.Store]. A line's followers end before the first one that is
// claimed, damaged or due later than c.Now. After a takeover, an entry returns to this replica only
// once the host has written a result for its earlier claim.
func (j *Journal) ClaimLocal(ctx context.Context, c localretry.Claim) (entries []localretry.Entry, err error) {
	d := j.db
	rows, err := j.take(ctx, claimQuery, func(owner int64) []any {
		return []any{d.localQueue(c.Endpoint, c.Subscription), owner, d.nanos(c.Now), nil, max(c.Messages, 0), c.Followers, c.Bytes, j.claims.unsettled(owner)}
	})
	for i := range rows {
		entries = append(entries, rows[i].retry)
	}
	return entries, err
}

// LocalStats implements [localretry.Store]. The result is sorted by endpoint and subscription. It
// omits subscriptions that only other live replicas have.
func (j *Journal) LocalStats(ctx context.Context) ([]localretry.Stats, error) {
	if err := j.sweep(ctx); err != nil {
		return nil, err
	}
	all, err := j.db.localStats(ctx)
	return slices.DeleteFunc(all, func(s localretry.Stats) bool {
		return j.replica.servedElsewhere(core.Destination{Endpoint: s.Endpoint, Name: s.Subscription})
	}), j.db.describe(err)
}

func (d *database) localStats(ctx context.Context) (all []localretry.Stats, err error) {
	var s localretry.Stats
	err = d.each(ctx, "SELECT endpoint, subscription, entries, held, lines, "+earliestDue+`
		FROM longshore.queues q WHERE service = $1 AND local AND entries + lines > 0 ORDER BY endpoint, subscription`, []any{d.service},
		[]any{text(&s.Endpoint), text(&s.Subscription), &s.Waiting, &s.Held, &s.HeldKeys, d.instant(&s.NextDue)}, func() { all = append(all, s) })
	return all, err
}

// HeldKeys implements [localretry.Store].
func (j *Journal) HeldKeys(ctx context.Context, endpoint, subscription string, each func(key string, entries int)) error {
	var key string
	var length int
	return j.db.describe(j.db.each(ctx, "SELECT key, entries + letters FROM longshore.lines WHERE queue = $1 ORDER BY key",
		[]any{j.db.localQueue(endpoint, subscription)}, []any{text(&key), &length}, func() { each(key, length) }))
}

// HeldAmong implements shared.Store.
func (s sharedStore) HeldAmong(ctx context.Context, at core.Destination, keys []string) (held []string, err error) {
	d, lines := s.j.db, make([]int64, len(keys))
	for i, key := range keys {
		lines[i] = d.line(at.Endpoint, at.Name, key)
	}
	var key string
	err = d.each(ctx, "SELECT key FROM longshore.lines WHERE id = ANY($1)", []any{lines}, []any{text(&key)}, func() { held = append(held, key) })
	return held, d.describe(err)
}
