// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"encoding/json"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// RunningReplays implements [dlq.Store].
func (j *Journal) RunningReplays(ctx context.Context) (replays []dlq.Replay, err error) {
	err = j.db.read(ctx, func() (err error) { replays, err = j.db.readReplays(true, "state = 'running' ORDER BY id"); return err })
	return replays, err
}

// ReadReplay implements [dlq.Store]. Damaged letters count as failed and are not returned.
func (j *Journal) ReadReplay(ctx context.Context, id, after string, n, size int) (letters []dlq.Letter, err error) {
	for len(letters) == 0 {
		var page []DeadLetter
		if err := j.db.read(ctx, func() (err error) {
			page, err = j.db.readLetters("SELECT letter FROM replay_queue WHERE replay = (SELECT id FROM replays WHERE id = ? AND ended IS NULL) AND letter > ? ORDER BY letter LIMIT ?",
				[]any{stored.ParseID(id), stored.ParseID(after), n}, "ASC", size)
			return err
		}); err != nil || len(page) == 0 {
			return nil, err
		}
		for _, l := range page {
			if l.Err == nil {
				letters = append(letters, l.Letter)
			} else if err := j.RecordReplay(ctx, id, dlq.Progress{Failed: []dlq.Letter{l.Letter}}); err != nil {
				return nil, err
			}
		}
	}
	return letters, nil
}

// RecordReplay implements [dlq.Store].
func (j *Journal) RecordReplay(ctx context.Context, id string, p dlq.Progress) error {
	d, replay := j.db, stored.ParseID(id)
	return d.write(ctx, synced, func() error {
		if c := p.Checkpoint; c != nil {
			if _, err := d.exec("UPDATE replays SET starts = ?, failed_in_a_row = ?, waiting = ?, due = ?, error = ? WHERE id = ?",
				c.Starts, c.FailedInARow, p.Waiting, stored.Nanos(p.Due), p.Error, replay); err != nil {
				return err
			}
		}
		failed := make([]string, len(p.Failed))
		for i := range p.Failed {
			failed[i] = p.Failed[i].ID
			if err := d.updateLetter(&p.Failed[i]); err != nil {
				return err
			}
		}
		for column, ids := range map[string][]string{"succeeded": p.Succeeded, "failed": failed} {
			n, err := d.exec("DELETE FROM replay_queue WHERE +replay = ? AND letter IN (SELECT value FROM json_each(?))", replay, idList(ids))
			if err == nil {
				_, err = d.exec("UPDATE replays SET "+column+" = "+column+" + ? WHERE id = ?", n, replay)
			}
			if err != nil {
				return err
			}
		}
		if _, err := d.exec("DELETE FROM letters WHERE "+idInList, idList(p.Succeeded)); err != nil || p.Stop == "" {
			return err
		}
		return d.endReplay(replay, dlq.ReplayStopped, p.Stop)
	})
}

// updateLetter stores a new failure, which may move the letter to another group.
func (d *database) updateLetter(l *dlq.Letter) error {
	details, err := json.Marshal(l.Details)
	if err != nil {
		return err
	}
	group, err := d.groupID(groupKeyOf(l))
	if err != nil {
		return err
	}
	n, err := d.exec("UPDATE letters SET group_id = ?, error = ?, details = ? WHERE id = ?", group, l.Error, string(details), stored.ParseID(l.ID))
	if err == nil && n == 0 { // the letter was deleted meanwhile, so its new group may be empty
		_, err = d.exec("DELETE FROM letter_groups WHERE id = ? AND size = 0", group)
	}
	return err
}

func (d *database) endReplay(id int64, state dlq.ReplayState, reason string) error {
	_, err := d.exec("UPDATE replays SET ended = ?, reason = ? WHERE id = ? AND state = 'running'", string(state), reason, id)
	return err
}

// readReplays reads the replays that match a SQL clause. Pass true for live if a host is running.
func (d *database) readReplays(live bool, where string, args ...any) (all []dlq.Replay, err error) {
	var r dlq.Replay
	var requested, due int64
	err = d.eachRow(`SELECT id, endpoint, subscription, requested, state, reason, total, succeeded, failed, pending, rate, trial, keep_going, starts, failed_in_a_row,
		to_endpoint, to_subscription, waiting, due, error FROM replays WHERE `+where, args,
		[]any{
			&r.ID, &r.Endpoint, &r.Subscription, &requested, &r.State, &r.Reason, &r.Total, &r.Succeeded, &r.Failed, &r.Pending, &r.Rate, &r.Trial, &r.KeepGoing, &r.Starts, &r.FailedInARow,
			&r.ToEndpoint, &r.ToSubscription, &r.Waiting, &due, &r.Error,
		},
		func() bool {
			r.Requested, r.Due = time.Unix(0, requested).UTC(), time.Unix(0, due)
			stored.ShowWaiting(&r, live)
			all = append(all, r)
			return true
		})
	return all, err
}
