// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/stored"
)

// mayReplay is the condition that the replay $2 of the service $1 is not fenced off from the
// replica $3.
var mayReplay = `(SELECT coalesce((SELECT replayer FROM longshore.queues WHERE id = r.queue), $3) = $3
	FROM longshore.replays r WHERE id = $2 AND service = $1) AND ` + isLive("$3")

// RunningReplays implements [dlq.Store]. All replays of a subscription go to one replica that has
// the subscription, or to any replica if none has it.
func (j *Journal) RunningReplays(ctx context.Context) ([]dlq.Replay, error) {
	d := j.db
	owner, err := j.replica.owner(ctx)
	if err != nil {
		return nil, err
	}
	var (
		take, give      []int64
		queue, replayer int64
		at              core.Destination
		mine            bool
	)
	if err := d.each(ctx, "SELECT queue, coalesce((SELECT replayer FROM longshore.queues WHERE id = r.queue), 0), "+namesOf("r")+
		" FROM longshore.replays r WHERE service = $1 AND state = 'running'", []any{d.service}, []any{&queue, &replayer, text(&at.Endpoint), text(&at.Name)}, func() {
		switch wanted := !j.replica.servedElsewhere(at); {
		case wanted && replayer == 0:
			take, mine = append(take, queue), true
		case wanted && replayer == owner:
			mine = true
		case replayer == owner:
			give = append(give, queue)
		}
	}); err != nil {
		return nil, d.describe(err)
	}
	if len(take)+len(give) > 0 {
		err = d.write(ctx, owner, func(b *pgx.Batch) {
			b.Queue("UPDATE longshore.queues SET replayer = $2 WHERE id = ANY($1) AND coalesce(replayer, 0) = 0 AND "+isLive("$2"), take, owner)
			b.Queue("UPDATE longshore.queues SET replayer = NULL WHERE id = ANY($1) AND replayer = $2", give, owner)
		})
	}
	if err != nil || !mine {
		return nil, err
	}
	replays, err := d.replays(ctx, "state = 'running' AND (SELECT replayer FROM longshore.queues WHERE id = r.queue) = $2 ORDER BY id + 0", owner)
	return replays, d.describe(err)
}

// ReadReplay implements [dlq.Store]. Damaged letters count as failed and are not returned. A replay
// that has moved to another replica has no letters.
func (j *Journal) ReadReplay(ctx context.Context, id, after string, n, size int) (letters []dlq.Letter, err error) {
	owner, err := j.replica.owner(ctx)
	for err == nil && len(letters) == 0 {
		where := j.db.where(mayReplay, "replay = (SELECT id FROM longshore.replays WHERE id = $2 AND ended IS NULL) AND id + 0 > $4")
		where.args = append(where.args, stored.ParseID(id), owner, stored.ParseID(after))
		page, readErr := j.db.letters(ctx, where, "id + 0", n, size)
		if readErr != nil || len(page) == 0 {
			return nil, j.db.describe(readErr)
		}
		var damaged []dlq.Letter
		for i := range page {
			if l := &page[i]; l.Err == nil {
				letters = append(letters, l.Letter)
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

// RecordReplay implements [dlq.Store]. It does nothing if the replay has moved to another replica.
func (j *Journal) RecordReplay(ctx context.Context, id string, p dlq.Progress) (err error) {
	failed, rows := latestByID(p.Failed, func(l *dlq.Letter) (string, []any) {
		details, jsonErr := json.Marshal(l.Details)
		if jsonErr != nil {
			err = jsonErr
		}
		return l.ID, []any{[]byte(stored.Pattern(l.Error)), []byte(l.Error), details}
	})
	if err != nil {
		return j.db.describe(err)
	}
	return j.asReplica(ctx, func(owner int64) error {
		args := func(more ...any) []any { return slices.Concat([]any{j.db.service, stored.ParseID(id), owner}, more) }
		return j.db.locked(ctx, owner, func(b *pgx.Batch) {
			// A takeover can mark the replica dead at any moment, so the answer is computed once.
			b.Queue("SELECT set_config('longshore.may_replay', coalesce("+mayReplay+", false)::text, true)", args()...)
			const allowed = "current_setting('longshore.may_replay')::bool AND service = $1"
			replay, succeeded := args()[:2:2], stored.ParseIDs(p.Succeeded)
			if c := p.Checkpoint; c != nil {
				b.Queue("UPDATE longshore.replays SET starts = $3, failed_in_a_row = $4 WHERE id = $2 AND "+allowed, append(replay, c.Starts, c.FailedInARow)...)
			}
			b.Queue(`UPDATE longshore.replays SET (succeeded, failed, pending) = (
				SELECT succeeded + count(*) FILTER (WHERE id = ANY($3)), failed + count(*) FILTER (WHERE id = ANY($4)), pending - count(*) FILTER (WHERE id = ANY($4))
				FROM longshore.letters WHERE id = ANY($3::bigint[] || $4::bigint[]) AND replay + 0 = $2) WHERE id = $2 AND `+allowed, append(replay, succeeded, stored.ParseIDs(failed))...)
			queueRows(b, "UPDATE longshore.letters SET replay = nullif(replay, $2), error = u.error, details = u.details, group_id = "+groupOf+`
				FROM unnest($3::bigint[], $4::bytea[], $5::bytea[], $6::bytea[]) u (letter, pattern, error, details) WHERE id = letter AND id = ANY($3) AND `+allowed, rows, replay...)
			b.Queue("DELETE FROM longshore.letters WHERE id = ANY($2) AND "+allowed, j.db.service, succeeded)
			if p.Stop != "" {
				b.Queue(endReplay+" AND "+allowed, append(replay, string(dlq.ReplayStopped), []byte(p.Stop))...)
			}
		})
	})
}

const endReplay = "UPDATE longshore.replays SET ended = $3, reason = $4 WHERE service = $1 AND id = $2 AND state = 'running'"

// replays reads the service's replays that match a clause, whose parameter is $2.
func (d *database) replays(ctx context.Context, clause string, arg any) (all []dlq.Replay, err error) {
	var r dlq.Replay
	err = d.each(ctx, "SELECT id, "+namesOf("r")+`, requested, state, reason, total, succeeded, failed, pending, rate, trial, keep_going, starts, failed_in_a_row
		FROM longshore.replays r WHERE service = $1 AND `+clause, []any{d.service, arg}, []any{
		&r.ID, text(&r.Endpoint), text(&r.Subscription), d.instant(&r.Requested), &r.State, text(&r.Reason),
		&r.Total, &r.Succeeded, &r.Failed, &r.Pending, &r.Rate, &r.Trial, &r.KeepGoing, &r.Starts, &r.FailedInARow,
	}, func() {
		r.Requested = r.Requested.UTC()
		all = append(all, r)
	})
	return all, err
}

// enlist queues the addition of letters to the replay r, except those that are in a running one.
// letters is a condition with the parameter $2. If r has no ID, the first letter creates it and
// sets its ID.
func (d *database) enlist(b *pgx.Batch, r *dlq.Replay, letters string, arg any) {
	queueEach(b, `WITH free AS (SELECT id FROM longshore.letters l WHERE `+letters+" AND "+runningReplay+` IS NULL),
		n AS (SELECT count(*) AS n FROM free),
		created AS (INSERT INTO longshore.replays (service, queue, requested, rate, trial, keep_going, total, succeeded, failed, pending, starts, failed_in_a_row)
			SELECT $1, $4, $5, $6, $7, $8, $9 + n, $10, $11, n, $12, $13 FROM n WHERE n > 0 AND $3::bigint = 0 RETURNING id),
		grown AS (UPDATE longshore.replays SET (total, pending) = (SELECT total + n, pending + n FROM n) WHERE id = $3),
		added AS (UPDATE longshore.letters SET replay = coalesce((SELECT id FROM created), $3) WHERE id = ANY(ARRAY(SELECT id FROM free)))
		SELECT id FROM created`, []any{
		d.service, arg, stored.ParseID(r.ID), d.localQueue(r.Endpoint, r.Subscription), d.nanos(r.Requested), r.Rate, r.Trial, r.KeepGoing,
		r.Total - r.Pending, r.Succeeded, r.Failed, r.Starts, r.FailedInARow,
	}, []any{&r.ID}, func() {})
}
