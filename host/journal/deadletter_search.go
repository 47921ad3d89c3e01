// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// search starts a search of the dead letters. It ignores letters that are stored after this call.
func (a *Admin) search(ctx context.Context, f DeadLetterFilter, descending bool) (*stored.LetterSearch, error) {
	s := &stored.LetterSearch{Low: 1, Descending: descending, Text: f.Text}
	err := a.db.read(ctx, func() error {
		return a.db.queryRow("SELECT coalesce(max(id), 0) FROM letters", nil, &s.High)
	})
	index, full := indexCondition(f), fullCondition(f)
	s.Span = func(n int) (low, high, size int64, err error) {
		err = a.step(ctx, func() error {
			return a.db.queryRow("SELECT coalesce(min(id), 0), coalesce(max(id), 0), coalesce(sum(size), 0) FROM (SELECT id, length(message) + coalesce(length(original), 0) AS size"+
				lettersInRange(index, descending)+" LIMIT ?)",
				append(index.args, s.Low, s.High, n), &low, &high, &size)
		})
		return low, high, size, err
	}
	s.Match = func(low, high int64, visit func(*stored.Hit)) error {
		var h stored.Hit
		var saved int64
		return a.step(ctx, func() error {
			return a.db.eachRow("SELECT id, group_id, "+letterTime+", error, iif(?, message, NULL), iif(?, original, NULL)"+lettersInRange(full, descending),
				slices.Concat([]any{f.Text != "", f.Text != ""}, full.args, []any{low, high}), []any{&h.ID, &h.Group, &saved, &h.Error, &h.Message, &h.Original},
				func() bool { h.Time = time.Unix(0, saved); visit(&h); return true })
		})
	}
	return s, err
}

// lettersInRange returns a query without its SELECT list. The last two parameters are the lowest and highest ID.
func lettersInRange(where condition, descending bool) string {
	return " FROM letters WHERE " + where.String() + " AND id BETWEEN ? AND ? ORDER BY id " + direction(descending)
}

func direction(descending bool) string {
	if descending {
		return "DESC"
	}
	return "ASC"
}

// step runs one statement of a search. After a slow statement, it pauses for half as long as the statement took,
// because SQLite can restart its write-ahead log only while there are no readers.
func (a *Admin) step(ctx context.Context, f func() error) error {
	return a.db.read(ctx, func() error {
		start := time.Now()
		err := f()
		if took := time.Since(start); took > minPause {
			time.Sleep(min(took/2, maxPause))
		}
		return err
	})
}

// These control the pauses between search steps. An indexed search is fast enough to need none.
const (
	minPause = time.Millisecond
	maxPause = 20 * time.Millisecond
)
