// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"encoding/json"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// runningReplaySQL is a subquery for the ID of the running replay that contains the
// letter with the alias l, or NULL.
const runningReplaySQL = `(SELECT r.id FROM replay_queue q JOIN replays r ON r.id = q.replay WHERE q.letter = l.id AND r.ended IS NULL)`

// letterTime is the SQL expression for a dead letter's Time.
const letterTime = "coalesce(first_stored, time)"

// heldLineSQL is a subquery's FROM clause. It finds the order key (alias k) that a dead letter (alias l) blocks.
const heldLineSQL = " FROM local_lines k WHERE k.id = (SELECT min(line) FROM local_holds WHERE letter = l.id)"

// ExpireDeadLetters implements [dlq.Store].
func (j *Journal) ExpireDeadLetters(ctx context.Context, t time.Time) (int, error) {
	var n int64
	err := j.db.write(ctx, synced, func() (err error) {
		n, err = j.db.exec("DELETE FROM letters WHERE id IN (SELECT id FROM letters l WHERE time < ? AND "+runningReplaySQL+" IS NULL LIMIT ?)",
			stored.Nanos(t), stored.PageEntries)
		return err
	})
	if err != nil {
		return 0, err
	}
	return int(n), nil
}

func (d *database) addLetters(letters []dlq.Letter) error {
	_, err := d.insertLetters(letters, time.Time{})
	return err
}

// insertLetters inserts letters, skips duplicates, and returns the number inserted. If the time imported is
// not zero, the letters' retention period starts then.
func (d *database) insertLetters(letters []dlq.Letter, imported time.Time) (total int, err error) {
	groups, added, last := make(map[groupKey]int64), make(map[int64]int64), make(map[int64]int64)
	for i := range letters {
		l := &letters[i]
		details, err := json.Marshal(l.Details)
		k := groupKeyOf(l)
		if err == nil && groups[k] == 0 {
			groups[k], err = d.groupID(k)
		}
		if err != nil {
			return 0, err
		}
		saved, firstStored := stored.Nanos(l.Time), any(nil)
		if !imported.IsZero() {
			saved, firstStored = stored.Nanos(imported), saved
		}
		n, err := d.exec(`INSERT OR IGNORE INTO letters (group_id, time, key, message_id, error, details, message, original, first_stored)
			VALUES (?, ?, CAST(nullif(?, '') AS BLOB), ?, ?, ?, ?, ?, ?)`,
			groups[k], saved, l.Key, l.MessageID, l.Error, string(details), stored.LetterMessage(l), stored.LetterOriginal(l), firstStored)
		if err != nil {
			return 0, err
		}
		if n > 0 {
			id := groups[k]
			last[id] = max(last[id], stored.Nanos(l.Time))
		}
		added[groups[k]] += n
		total += int(n)
	}
	// Update a group even if n is 0. A trigger then deletes a group that was created
	// for a duplicate letter and is empty.
	for id, n := range added {
		if _, err := d.exec("UPDATE letter_groups SET size = size + ?, last = max(last, ?) WHERE id = ?", n, last[id], id); err != nil {
			return 0, err
		}
	}
	return total, nil
}

// readLetters reads the letters whose IDs the given query returns, until their messages total size bytes.
// Selecting the IDs first keeps SQLite from sorting the payloads. order is ASC or DESC.
func (d *database) readLetters(query string, args []any, order string, size int) (page []DeadLetter, err error) {
	var (
		row                        DeadLetter
		saved                      int64
		details, message, original []byte
	)
	const hold = "coalesce((SELECT k.key" + heldLineSQL + "), ''), coalesce((SELECT k.held" + heldLineSQL + "), 0)"
	err = d.eachRow(`SELECT l.id, group_id, coalesce(`+runningReplaySQL+`, ''), endpoint, subscription, `+letterTime+`,
		coalesce(key, ''), message_id, error, details, message, original, `+hold+`
		FROM letters l CROSS JOIN letter_groups g ON g.id = group_id WHERE l.id IN (`+query+`) ORDER BY l.id `+order, args,
		[]any{
			&row.ID, &row.Group, &row.Replay, &row.Endpoint, &row.Subscription, &saved, &row.Key, &row.MessageID, &row.Error,
			&details, &message, &original, &row.HeldKey, &row.Held,
		},
		func() bool {
			l := row
			l.Time, l.Err = time.Unix(0, saved), stored.DecodeLetter(&l.Letter, details, message, original)
			page, size = append(page, l), size-stored.LetterSize(&l.Letter)
			return size > 0
		})
	return page, err
}
