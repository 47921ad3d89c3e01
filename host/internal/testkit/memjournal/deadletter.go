// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// insertLetter adds a dead letter. If a letter with the same non-empty key is already stored, it only
// copies the new letter's HoldKey to that one.
func (d *Database) insertLetter(replica string, l localretry.DeadLetter) {
	for i := range d.letters {
		if old := &d.letters[i]; l.Key != "" && old.Key == l.Key {
			if l.HoldKey != "" {
				old.HoldKey = l.HoldKey
			}
			return
		}
	}
	l.ID, l.Message = stored.FormatID(d.newID()), l.Message.Clone()
	l.Carry, l.Identity, l.History = slices.Clone(l.Carry), slices.Clone(l.Identity), slices.Clone(l.History)
	d.letters = append(d.letters, l)
	d.report(replica, DeadLettered, l.Message)
}

// RunningReplays implements [dlq.Store]. There are none.
func (j *Journal) RunningReplays(context.Context) ([]dlq.Replay, error) { return nil, nil }

// ReadReplay implements [dlq.Store].
func (j *Journal) ReadReplay(context.Context, string, string, int, int) ([]dlq.Letter, error) {
	return nil, nil
}

// RecordReplay implements [dlq.Store].
func (j *Journal) RecordReplay(context.Context, string, dlq.Progress) error { return nil }

// ExpireDeadLetters implements [dlq.Store].
func (j *Journal) ExpireDeadLetters(ctx context.Context, t time.Time) (int, error) {
	return query(ctx, j, CallOther, func() int {
		before := len(j.db.letters)
		j.db.letters = slices.DeleteFunc(j.db.letters, func(l localretry.DeadLetter) bool { return l.Time.Before(t) })
		if len(j.db.letters) < before { // SQLite does not sync a transaction that changes nothing
			j.db.sync()
		}
		return before - len(j.db.letters)
	})
}

// DeadLetterStats implements [dlq.Counter].
func (j *Journal) DeadLetterStats(ctx context.Context) ([]dlq.Stats, error) {
	return query(ctx, j, CallStats, func() (all []dlq.Stats) {
		for i := range j.db.letters {
			l := &j.db.letters[i]
			at := slices.IndexFunc(all, func(s dlq.Stats) bool { return s.Endpoint == l.Endpoint && s.Subscription == l.Subscription })
			if at < 0 {
				at = len(all)
				all = append(all, dlq.Stats{Endpoint: l.Endpoint, Subscription: l.Subscription, Oldest: l.Time})
			}
			all[at].Count++
		}
		return all
	})
}
