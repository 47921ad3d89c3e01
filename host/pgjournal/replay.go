// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// mayReplay is a SQL condition that a replica may work on a replay: the replica is
// live, and no other replica owns the replay. $1 is the service name, $2 the replay's
// ID and $3 the replica's ID.
var mayReplay = `(SELECT coalesce((SELECT replayer FROM longshore.queues WHERE id = r.queue), $3) = $3
	FROM longshore.replays r WHERE id = $2 AND service = $1) AND ` + isLiveSQL("$3")

// RunningReplays implements [dlq.Store]. All replays to a subscription are assigned to
// one replica that serves the subscription, or to any replica if none serves it.
func (j *Journal) RunningReplays(ctx context.Context) ([]dlq.Replay, error) {
	d := j.db
	owner, err := j.replica.ownerID(ctx)
	if err != nil {
		return nil, err
	}
	var (
		toAcquire, toRelease []int64
		queue, replayer      int64
		at                   core.Destination
		hasReplays           bool
	)
	if err := d.eachRow(ctx, "SELECT queue, coalesce((SELECT replayer FROM longshore.queues WHERE id = r.queue), 0), "+queueNamesSQL("r")+
		" FROM longshore.replays r WHERE service = $1 AND state = 'running'", []any{d.service}, []any{&queue, &replayer, scanText(&at.Endpoint), scanText(&at.Name)}, func() {
		switch wanted := !j.replica.servedElsewhere(at); {
		case wanted && replayer == 0:
			toAcquire, hasReplays = append(toAcquire, queue), true
		case wanted && replayer == owner:
			hasReplays = true
		case replayer == owner:
			toRelease = append(toRelease, queue)
		}
	}); err != nil {
		return nil, d.wrapError(err)
	}
	if len(toAcquire)+len(toRelease) > 0 {
		err = d.write(ctx, owner, func(b *pgx.Batch) {
			b.Queue("UPDATE longshore.queues SET replayer = $2 WHERE id = ANY($1) AND coalesce(replayer, 0) = 0 AND "+isLiveSQL("$2"), toAcquire, owner)
			b.Queue("UPDATE longshore.queues SET replayer = NULL WHERE id = ANY($1) AND replayer = $2", toRelease, owner)
		})
	}
	if err == nil && !hasReplays {
		j.replayed.Clear()
	}
	if err != nil || !hasReplays {
		return nil, err
	}
	replays, err := d.readReplays(ctx, "state = 'running' AND (SELECT replayer FROM longshore.queues WHERE id = r.queue) = $2 ORDER BY id + 0", owner)
	return replays, d.wrapError(err)
}

// ReadReplay implements [dlq.Store]. Damaged letters count as failed and are not
// returned. It returns no letters if the replay has moved to another replica.
func (j *Journal) ReadReplay(ctx context.Context, id, after string, n, size int) (letters []dlq.Letter, err error) {
	owner, err := j.replica.ownerID(ctx)
	var server int64
	if err == nil {
		err = j.db.wrapError(j.db.transact(ctx, 0, func(b *pgx.Batch) { readServerStart(b, &server) }))
	}
	for err == nil && len(letters) == 0 {
		where := j.db.newCondition(mayReplay, "replay = (SELECT id FROM longshore.replays WHERE id = $2 AND ended IS NULL) AND id + 0 > $4")
		where.args = append(where.args, stored.ParseID(id), owner, stored.ParseID(after))
		page, readErr := j.db.readLetters(ctx, where, "id + 0", n, size)
		if readErr != nil || len(page) == 0 {
			return nil, j.db.wrapError(readErr)
		}
		var damaged []dlq.Letter
		for i := range page {
			if l := &page[i]; l.Err == nil {
				letters = append(letters, l.Letter)
				j.replayed.Store(l.ID, server)
			} else {
				damaged = append(damaged, l.Letter)
			}
		}
		if len(damaged) > 0 {
			err = j.RecordReplay(ctx, id, dlq.Progress{Failed: damaged})
		}
	}
	if err != nil {
		return nil, err
	}
	return letters, nil
}

// RecordReplay implements [dlq.Store]. It does nothing if the replay has moved to another replica. A
// letter that succeeded stays in the replay if the database restarted or failed over since it was read.
func (j *Journal) RecordReplay(ctx context.Context, id string, p dlq.Progress) (err error) {
	failed, rows := latestByID(p.Failed, func(l *dlq.Letter) (string, []any) {
		details, jsonErr := json.Marshal(l.Details)
		if jsonErr != nil {
			err = jsonErr
		}
		return l.ID, []any{[]byte(stored.Pattern(l.Error)), []byte(l.Error), details}
	})
	if err != nil {
		return j.db.wrapError(err)
	}
	succeeded, server := j.readUnderLatestServer(p.Succeeded)
	err = j.withWriteLock(ctx, func(owner int64) error {
		args := func(more ...any) []any { return slices.Concat([]any{j.db.service, stored.ParseID(id), owner}, more) }
		return j.db.transactLocked(ctx, owner, func(b *pgx.Batch) {
			// Evaluate mayReplay once, for all statements below. A takeover can mark
			// the replica dead between two of them.
			b.Queue("SELECT set_config('longshore.may_replay', coalesce("+mayReplay+", false)::text, true)", args()...)
			const allowed = "current_setting('longshore.may_replay')::bool AND service = $1"
			compareServerStart(b, server)
			mayRemove, replay := sameServerSQL, args()[:2:2]
			if server == 0 {
				mayRemove = "TRUE"
			}
			if c := p.Checkpoint; c != nil {
				b.Queue("UPDATE longshore.replays SET starts = $3, failed_in_a_row = $4, waiting = $5, due = $6, error = $7 WHERE id = $2 AND "+allowed,
					append(replay, c.Starts, c.FailedInARow, p.Waiting, j.db.toDBNanos(p.Due), []byte(p.Error))...)
			}
			b.Queue(`UPDATE longshore.replays SET (succeeded, failed, pending) = (
				SELECT succeeded + count(*) FILTER (WHERE id = ANY($3) AND `+mayRemove+`), failed + count(*) FILTER (WHERE id = ANY($4)), pending - count(*) FILTER (WHERE id = ANY($4))
				FROM longshore.letters WHERE id = ANY($3::bigint[] || $4::bigint[]) AND replay + 0 = $2) WHERE id = $2 AND `+allowed, append(replay, succeeded, stored.ParseIDs(failed))...)
			queueRows(b, "UPDATE longshore.letters SET replay = nullif(replay, $2), error = u.error, details = u.details, group_id = "+groupIDSQL+`
				FROM unnest($3::bigint[], $4::bytea[], $5::bytea[], $6::bytea[]) u (letter, pattern, error, details) WHERE id = letter AND id = ANY($3) AND `+allowed, rows, replay...)
			b.Queue("DELETE FROM longshore.letters WHERE id = ANY($2) AND "+mayRemove+" AND "+allowed, j.db.service, succeeded)
			if p.Stop != "" {
				b.Queue(endReplay+" AND "+allowed, append(replay, string(dlq.ReplayStopped), []byte(p.Stop))...)
			}
		})
	})
	if err == nil {
		for _, id := range slices.Concat(p.Succeeded, failed) {
			j.replayed.Delete(id)
		}
	}
	return err
}

// readUnderLatestServer returns the IDs of the given letters, except those that were read before a database
// restart or failover. It also returns the server's start time when the last letter was read, or 0 if unknown.
func (j *Journal) readUnderLatestServer(letters []string) (ids []int64, server int64) {
	var kept []string
	for _, id := range slices.Backward(letters) {
		start, known := j.replayed.Load(id)
		if known && server == 0 {
			server = start.(int64)
		}
		if !known || start == server {
			kept = append(kept, id)
		}
	}
	return stored.ParseIDs(kept), server
}

const endReplay = "UPDATE longshore.replays SET ended = $3, reason = $4 WHERE service = $1 AND id = $2 AND state = 'running'"

// readReplays reads the service's replays that match a SQL clause. The clause can refer
// to arg as $2.
func (d *database) readReplays(ctx context.Context, clause string, arg any) (all []dlq.Replay, err error) {
	var r dlq.Replay
	var live bool
	const source = " FROM longshore.queues WHERE id = coalesce(r.source, r.queue))"
	err = d.eachRow(ctx, "SELECT id, (SELECT endpoint"+source+", (SELECT subscription"+source+`,
		requested, state, reason, total, succeeded, failed, pending, rate, trial, keep_going, starts, failed_in_a_row, to_endpoint, to_subscription, waiting, due, error,
		coalesce((SELECT replayer FROM longshore.queues WHERE id = r.queue) = ANY(ARRAY(`+liveReplicas+`)), false)
		FROM longshore.replays r WHERE service = $1 AND `+clause, []any{d.service, arg}, []any{
		&r.ID, scanText(&r.Endpoint), scanText(&r.Subscription), d.scanTime(&r.Requested), &r.State, scanText(&r.Reason),
		&r.Total, &r.Succeeded, &r.Failed, &r.Pending, &r.Rate, &r.Trial, &r.KeepGoing, &r.Starts, &r.FailedInARow,
		scanText(&r.ToEndpoint), scanText(&r.ToSubscription), &r.Waiting, d.scanTime(&r.Due), scanText(&r.Error), &live,
	}, func() {
		r.Requested = r.Requested.UTC()
		stored.ShowWaiting(&r, live)
		all = append(all, r)
	})
	return all, err
}

// addToReplay adds a statement to the batch that puts dead letters into the replay r.
// The letters argument is a SQL condition that selects them, and can refer to arg as
// $2. Letters in a running replay are skipped. If r has no ID and a letter matches, the
// replay is created and r.ID is set.
func (d *database) addToReplay(b *pgx.Batch, r *dlq.Replay, letters string, arg any) {
	queues := d.newQueueSet()
	target := queues.id(true, cmp.Or(r.ToEndpoint, r.Endpoint), cmp.Or(r.ToSubscription, r.Subscription))
	queues.create(b)
	queueEach(b, `WITH free AS (SELECT id FROM longshore.letters l WHERE `+letters+" AND "+runningReplaySQL+` IS NULL),
		n AS (SELECT count(*) AS n FROM free),
		created AS (INSERT INTO longshore.replays (service, queue, requested, rate, trial, keep_going, total, succeeded, failed, pending, starts, failed_in_a_row,
				source, to_endpoint, to_subscription)
			SELECT $1, $4, $5, $6, $7, $8, $9 + n, $10, $11, n, $12, $13, $14, $15, $16 FROM n WHERE n > 0 AND $3::bigint = 0 RETURNING id),
		grown AS (UPDATE longshore.replays SET (total, pending) = (SELECT total + n, pending + n FROM n) WHERE id = $3),
		added AS (UPDATE longshore.letters SET replay = coalesce((SELECT id FROM created), $3) WHERE id = ANY(ARRAY(SELECT id FROM free)))
		SELECT id FROM created`, []any{
		d.service, arg, stored.ParseID(r.ID), target, d.toDBNanos(r.Requested), r.Rate, r.Trial, r.KeepGoing,
		r.Total - r.Pending, r.Succeeded, r.Failed, r.Starts, r.FailedInARow, d.localQueueID(r.Endpoint, r.Subscription), []byte(r.ToEndpoint), []byte(r.ToSubscription),
	}, []any{&r.ID}, func() {})
}
