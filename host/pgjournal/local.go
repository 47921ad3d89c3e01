// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// WriteLocal implements [localretry.Store]. It applies Add last, so a batch can replace an entry
// by one with the same Key.
//
// It does not change an entry that another replica has claimed, or whose claim this replica has
// lost. It stores a dead letter that replaces an entry only if it can remove that entry. A batch
// that adds to an order key is not committed after ctx's deadline, even by a process that froze.
// It declines to claim a new entry that is held, or that has no Key.
func (j *Journal) WriteLocal(ctx context.Context, batch localretry.Batch) (err error) {
	d, removed := j.db, slices.Clip(batch.Remove)
	letters := make([]letterRow, len(batch.DeadLetters))
	for i := range letters {
		l := &batch.DeadLetters[i]
		if letters[i], err = d.letterRow(&l.Letter); err != nil {
			return d.wrapError(err)
		}
		letters[i].replaces = l.Replaces
		if l.Replaces != "" {
			removed = append(removed, l.Replaces)
		}
		if l.HoldKey != "" {
			letters[i].reservedKeys = []string{l.HoldKey}
		}
	}
	reschedule, rescheduled, rows := d.rescheduleLocal(batch.Reschedule)
	if j.repeating.Load() {
		if batch.Add, err = d.withoutFinished(ctx, batch.Add); err != nil {
			return err
		}
	}
	defer func() { j.repeating.Store(err != nil) }()
	added := localRows(batch.Add)
	return j.writeFenced(ctx, func(b *pgx.Batch, f *fence) {
		d.insertLetters(b, f, letters)
		f.queueChange(b, "DELETE FROM longshore.entries", true, removed)
		queueRows(b, reschedule, rows, f.args(rescheduled)...)
		f.queueChange(b, "UPDATE longshore.entries SET "+clearClaim, true, batch.Release)
		d.insertLocal(b, added)
		d.claimAdded(b, f, batch.Add)
		if deadline, ok := ctx.Deadline(); ok && addsToKey(&batch) {
			d.failAfter(b, deadline)
		}
	})
}

// rescheduleLocal returns a fenced UPDATE that reschedules the entries, their IDs, and a row of parameters for each.
func (d *database) rescheduleLocal(entries []localretry.Entry) (statement string, ids []string, rows [][]any) {
	withAwaits := slices.ContainsFunc(entries, func(e localretry.Entry) bool { return !e.Awaits.IsZero() })
	ids, rows = latestByID(entries, func(e *localretry.Entry) (string, []any) {
		row := []any{d.toDBNanos(e.Due), stored.AppendLocal(nil, e)}
		if withAwaits {
			row = appendAwaits(row, e.Awaits)
		}
		return e.ID, row
	})
	statement = "UPDATE longshore.entries SET " + clearClaim + ", damaged = false, recovered = false, attempt = 1, due = u.due, body = u.body" // isDelayed relies on attempt = 1
	if withAwaits {
		statement += `, awaits = u.awaits, awaits_endpoint = u.endpoint, awaits_name = u.name, awaits_updates = coalesce(awaits_updates, 0) + 1
			FROM unnest($5::bigint[], $6::bigint[], $7::bytea[], $8::bigint[], $9::bytea[], $10::bytea[]) u (entry, due, body, awaits, endpoint, name)`
	} else { // the clear_awaits trigger clears the awaits columns
		statement += " FROM unnest($5::bigint[], $6::bigint[], $7::bytea[]) u (entry, due, body)"
	}
	return statement + " WHERE id = entry AND local AND " + fenceCondition, ids, rows
}

func localRows(entries []localretry.Entry) []entryRow {
	rows := make([]entryRow, len(entries))
	for i := range rows {
		e := &entries[i]
		rows[i] = entryRow{
			JournalEntry: host.JournalEntry{Due: e.Due, Key: e.Key}, endpoint: e.Endpoint, subscription: e.Subscription, orderKey: e.OrderKey,
			awaits: e.Awaits, size: e.Message.Size() + len(e.State), body: stored.AppendLocal(nil, e),
		}
	}
	return rows
}

// withoutFinished filters a write that is repeated because its reply was lost. It drops an entry if a
// later entry with the same order key is already stored. The entry may have run meanwhile, and storing
// it again would break the order.
func (d *database) withoutFinished(ctx context.Context, entries []localretry.Entry) ([]localretry.Entry, error) {
	var dedups [][]byte
	for i := range entries {
		if e := &entries[i]; e.OrderKey != "" && strings.HasPrefix(e.Key, shared.GeneratedKey) {
			dedups = append(dedups, d.dedupValue("local", e.Key))
		}
	}
	if len(dedups) == 0 {
		return entries, nil
	}
	var key string
	present := make(map[string]bool)
	// Taking the lock waits for the earlier write, if that is still running.
	if err := d.write(ctx, 0, func(b *pgx.Batch) {
		queueEach(b, "SELECT key FROM longshore.entries WHERE dedup = ANY($1) AND dedup IS NOT NULL", []any{dedups},
			[]any{scanText(&key)}, func() { present[key] = true })
	}); err != nil {
		return nil, err
	}
	var kept []localretry.Entry
	passed := make(map[int64]bool) // the order keys for which a later entry is already stored
	for _, e := range slices.Backward(entries) {
		line := d.lineID(e.Endpoint, e.Subscription, e.OrderKey)
		if !passed[line] {
			kept = append(kept, e)
			passed[line] = present[e.Key]
		}
	}
	slices.Reverse(kept)
	return kept, nil
}

func addsToKey(b *localretry.Batch) bool {
	return slices.ContainsFunc(b.Add, func(e localretry.Entry) bool { return e.OrderKey != "" }) ||
		slices.ContainsFunc(b.DeadLetters, func(l localretry.DeadLetter) bool { return l.HoldKey != "" })
}

// failAfter adds a statement to the batch that aborts it if the deadline has passed. Plain SQL
// cannot raise an error, so it divides by zero.
func (d *database) failAfter(b *pgx.Batch, deadline time.Time) {
	b.Queue("SELECT 1 / (clock_timestamp() < $1)::int", time.Unix(0, d.toDBNanos(deadline))).QueryRow(func(row pgx.Row) error {
		err := row.Scan(new(int))
		if hasSQLState(err, "22012") { // division_by_zero
			return context.DeadlineExceeded
		}
		return err
	})
}

// insertLocal adds statements to the batch that insert local retries, in order.
func (d *database) insertLocal(b *pgx.Batch, entries []entryRow) {
	withAwaits := slices.ContainsFunc(entries, func(e entryRow) bool { return !e.awaits.IsZero() })
	queues, rows := d.newQueueSet(), make([][]any, len(entries))
	for i := range entries {
		e := &entries[i]
		var line, dedup any
		if e.orderKey != "" {
			line = d.lineID(e.endpoint, e.subscription, e.orderKey)
		}
		if e.Key != "" {
			dedup = d.dedupValue("local", e.Key)
		}
		rows[i] = []any{queues.id(true, e.endpoint, e.subscription), line, d.toDBNanos(e.Due), e.size, []byte(e.subscription), dedup, []byte(e.Key), []byte(e.orderKey), e.body}
		if withAwaits {
			rows[i] = appendAwaits(rows[i], e.awaits)
		}
	}
	columns := "queue, line, due, size, subscription, dedup, key, order_key, body"
	arrays := "$2::bigint[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bytea[], $7::bytea[], $8::bytea[], $9::bytea[], $10::bytea[]"
	if withAwaits {
		columns += ", awaits, awaits_endpoint, awaits_name"
		arrays += ", $11::bigint[], $12::bytea[], $13::bytea[]"
	}
	queues.create(b)
	queueRows(b, "INSERT INTO longshore.entries (service, local, held, "+columns+") SELECT $1, true, line IS NOT NULL, * FROM unnest("+arrays+`)
		u (queue, line) ON CONFLICT (dedup) WHERE dedup IS NOT NULL DO NOTHING`, rows, d.service)
}

// claimAdded adds a statement to the batch that claims the inserted entries that ask for it, and sets their IDs.
func (d *database) claimAdded(b *pgx.Batch, f *fence, entries []localretry.Entry) {
	byKey := make(map[string]*string)
	var dedups [][]byte
	for i := range entries {
		if e := &entries[i]; e.ClaimedID != nil && e.Key != "" {
			byKey[e.Key] = e.ClaimedID
			dedups = append(dedups, d.dedupValue("local", e.Key))
		}
	}
	if len(dedups) == 0 {
		return
	}
	f.claiming = true
	var id int64
	var key string
	queueEach(b, "UPDATE longshore.entries SET owner = $1 WHERE dedup = ANY($2) AND dedup IS NOT NULL AND owner IS NULL AND NOT held AND "+
		isLiveSQL("$1")+" RETURNING id, key", []any{f.owner, dedups}, []any{&id, scanText(&key)}, func() {
		*byKey[key] = stored.FormatID(id)
		f.claimed = append(f.claimed, id)
	})
	readServerStart(b, &f.server)
}

// ClaimLocal implements [localretry.Store]. For each order key, it returns held entries
// only up to the first one that is claimed, damaged, due later than c.Now or awaits a
// destination other than c.Awaits. If this replica lost a claim in a takeover, it does not
// claim that entry again until the host has written a result for the lost claim.
func (j *Journal) ClaimLocal(ctx context.Context, c localretry.Claim) (entries []localretry.Entry, err error) {
	d := j.db
	rows, err := j.claimEntries(ctx, mayBeLost, claimLocalQuery, func(owner int64) []any {
		return []any{
			d.localQueueID(c.Endpoint, c.Subscription), owner, d.toDBNanos(c.Now), awaitsID(c.Awaits),
			max(c.Messages, 0), c.Followers, c.Bytes, j.claims.awaitingResult(owner),
		}
	})
	for i := range rows {
		entries = append(entries, rows[i].retry)
	}
	return entries, err
}

// LocalStats implements [localretry.Store]. The result is sorted by endpoint and
// subscription. It omits subscriptions that another live replica serves and this one
// does not.
func (j *Journal) LocalStats(ctx context.Context) ([]localretry.Stats, error) {
	if err := j.releaseUnknownClaims(ctx); err != nil {
		return nil, err
	}
	all, err := j.db.localStats(ctx)
	return slices.DeleteFunc(all, func(s localretry.Stats) bool {
		return j.replica.servedElsewhere(core.Destination{Endpoint: s.Endpoint, Name: s.Subscription})
	}), j.db.wrapError(err)
}

// usedLocalQueues is a SQL FROM clause for the queues that LocalStats describes, with alias q. $1 is the service.
const usedLocalQueues = "longshore.queues q WHERE service = $1 AND local AND entries + lines > 0"

// HeldKeys implements [localretry.Store].
func (j *Journal) HeldKeys(ctx context.Context, endpoint, subscription string, each func(key string, entries int)) error {
	var key string
	var length int
	return j.db.wrapError(j.db.eachRow(ctx, "SELECT key, entries + letters FROM longshore.lines WHERE queue = $1 ORDER BY key",
		[]any{j.db.localQueueID(endpoint, subscription)}, []any{scanText(&key), &length}, func() { each(key, length) }))
}

// BlockedAmong implements shared.Store.
func (s sharedStore) BlockedAmong(ctx context.Context, at core.Destination, keys []string) (blocked []string, err error) {
	d, lines := s.j.db, make([]int64, len(keys))
	for i, key := range keys {
		lines[i] = d.lineID(at.Endpoint, at.Name, key)
	}
	var key string
	err = d.eachRow(ctx, "SELECT key FROM longshore.lines WHERE id = ANY($1)", []any{lines}, []any{scanText(&key)}, func() { blocked = append(blocked, key) })
	return blocked, d.wrapError(err)
}
