// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// RequestReplay asks the host to hand the matching dead letters to their subscriptions
// again, or to the one that o names. A running host begins within a second.
// A stopped host begins when it next starts.
//
// It returns one replay for each subscription, and skips letters that are already in a
// running replay. After an error, the letters queued so far are still replayed. Invalid
// options return an error that matches [fs.ErrInvalid].
func (a *Admin) RequestReplay(ctx context.Context, f DeadLetterFilter, o dlq.ReplayOptions) ([]dlq.Replay, error) {
	if err := stored.CheckReplay(&o); err != nil {
		return nil, err
	}
	request := replayRequest{o, make(map[subscriptionKey]string)}
	n, err := a.changeLetters(ctx, f, request.add)
	if n == 0 {
		return nil, err
	}
	replays, readErr := a.replays(context.WithoutCancel(ctx), idInList+" ORDER BY id", idList(slices.Collect(maps.Values(request.ids))))
	return replays, cmp.Or(err, readErr)
}

// Replays returns up to limit replays: the running ones, then the others, newest first.
func (a *Admin) Replays(ctx context.Context, limit int) ([]dlq.Replay, error) {
	if err := stored.CheckPage("", limit); err != nil {
		return nil, err
	}
	return a.replays(ctx, "TRUE ORDER BY state != 'running', id DESC LIMIT ?", limit)
}

// Replay returns one replay, or an error that matches [ErrNotFound].
func (a *Admin) Replay(ctx context.Context, id string) (dlq.Replay, error) {
	replays, err := a.replays(ctx, "id = ?", stored.ParseID(id))
	return stored.First(replays, err, a.notFound(id, stored.HintReplay))
}

// CancelReplay ends a replay if it is running. Its pending letters stay stored, and
// handlers that have started run to their end.
func (a *Admin) CancelReplay(ctx context.Context, id string) error {
	if _, err := a.Replay(ctx, id); err != nil {
		return err
	}
	return a.withWriter(func(w *database) error {
		return w.write(ctx, synced, func() error { return w.endReplay(stored.ParseID(id), dlq.ReplayCancelled, "") })
	})
}

func (a *Admin) replays(ctx context.Context, where string, args ...any) (replays []dlq.Replay, err error) {
	err = a.db.read(ctx, func() error {
		running, err := hostRunning(a.db.path)
		if err == nil {
			replays, err = a.db.readReplays(running, where, args...)
		}
		return err
	})
	return replays, err
}

type subscriptionKey struct{ endpoint, subscription string }

// replayRequest creates the replays of one RequestReplay call.
type replayRequest struct {
	dlq.ReplayOptions
	ids map[subscriptionKey]string
}

// add adds letters to the replays of their subscriptions, and creates the replays as
// needed. page is a JSON array of letter IDs.
func (r replayRequest) add(w *database, page string) (total int64, err error) {
	type share struct {
		subscriptionKey
		letters string
	}
	var shares []share
	var row share
	if err := w.eachRow(`SELECT endpoint, subscription, json_group_array(l.id) FROM letters l CROSS JOIN letter_groups g ON g.id = group_id
		WHERE l.`+idInList+" AND "+runningReplaySQL+" IS NULL GROUP BY 1, 2", []any{page}, []any{&row.endpoint, &row.subscription, &row.letters},
		func() bool { shares = append(shares, row); return true }); err != nil {
		return 0, err
	}
	for _, s := range shares {
		id := r.ids[s.subscriptionKey]
		if id == "" {
			const insert = `INSERT INTO replays (endpoint, subscription, requested, rate, trial, keep_going, to_endpoint, to_subscription)
				VALUES (?, ?, ?, ?, ?, ?, ?, ?) RETURNING id`
			args := []any{s.endpoint, s.subscription, stored.Nanos(time.Now()), r.Rate, r.Trial, r.KeepGoing, r.ToEndpoint, r.ToSubscription}
			if err := w.queryRow(insert, args, &id); err != nil {
				return 0, err
			}
			r.ids[s.subscriptionKey] = id
		}
		n, err := w.exec("INSERT INTO replay_queue SELECT value, ? FROM json_each(?) WHERE TRUE ON CONFLICT DO UPDATE SET replay = excluded.replay", stored.ParseID(id), s.letters)
		if err == nil {
			_, err = w.exec("UPDATE replays SET total = total + ?1, pending = pending + ?1 WHERE id = ?2", n, stored.ParseID(id))
		}
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}
