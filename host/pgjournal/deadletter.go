// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// runningReplaySQL is a subquery for the ID of the running replay that contains the
// letter with the alias l, or NULL.
const runningReplaySQL = "(SELECT id FROM longshore.replays WHERE id = l.replay AND ended IS NULL)"

// reservedLineSQL is a subquery's FROM clause. It finds the order key (alias k) that a dead letter (alias l)
// blocks. Adding 0 keeps the planner from scanning the index on the line column.
const reservedLineSQL = " FROM longshore.lines k WHERE k.id = (SELECT min(line + 0) FROM longshore.holds WHERE letter = l.id)"

// groupIDSQL is a SQL expression that finds or creates a dead-letter group from the
// columns "queue" and "pattern".
var groupIDSQL = fmt.Sprintf("longshore.group_of(queue, pattern, %d, '%s')", stored.MaxGroups, stored.OtherErrors)

// letterTime is the SQL expression for a dead letter's Time.
const letterTime = "coalesce(first_stored, time)"

// letterRow is a dead letter to insert.
type letterRow struct {
	dlq.Letter
	dedup, details, message, original []byte
	imported                          time.Time // the time of the import, from which retention counts; zero if not imported
	replaces                          string    // the ID of the local retry that the letter replaces, if any
	reservedKeys                      []string  // the order keys that the letter blocks
}

func (d *database) letterRow(l *dlq.Letter) (letterRow, error) {
	details, err := json.Marshal(l.Details)
	return letterRow{Letter: *l, dedup: d.dedupValue("letter", l.Key), details: details, message: stored.LetterMessage(l), original: stored.LetterOriginal(l)}, err
}

// insertLetters adds statements to the batch that insert dead letters. If a letter replaces an entry that
// this replica may no longer change, the letter is skipped.
func (d *database) insertLetters(b *pgx.Batch, f *fence, letters []letterRow) {
	var rows, reservations [][]any
	var replaced []string
	queues := d.newQueueSet()
	for i := range letters {
		l := &letters[i]
		var entry any
		if l.replaces != "" {
			entry, replaced = stored.ParseID(l.replaces), append(replaced, l.replaces)
		}
		queue := queues.id(true, l.Endpoint, l.Subscription)
		saved, firstStored := d.toDBNanos(l.Time), any(nil)
		if !l.imported.IsZero() {
			saved, firstStored = d.toDBNanos(l.imported), saved
		}
		rows = append(rows, []any{
			entry, queue, []byte(stored.Pattern(l.Error)), saved, stored.LetterSize(&l.Letter),
			l.dedup, []byte(l.Key), []byte(l.MessageID), []byte(l.Error), l.details, l.message, l.original, firstStored,
		})
		for _, key := range l.reservedKeys {
			reservations = append(reservations, []any{entry, l.dedup, d.lineID(l.Endpoint, l.Subscription, key), queue, []byte(key)})
		}
	}
	const allowed = " WHERE entry IS NULL OR entry = ANY(ARRAY(SELECT id FROM longshore.entries WHERE local AND " + fenceCondition + ")) ON CONFLICT DO NOTHING"
	args := f.args(replaced)
	queues.create(b)
	queueRows(b, `INSERT INTO longshore.letters (service, group_id, queue, time, size, dedup, key, message_id, error, details, message, original, first_stored)
		SELECT $1::text, `+groupIDSQL+`, queue, time, size, dedup, key, message_id, error, details, message, original, first_stored
		FROM unnest($5::bigint[], $6::bigint[], $7::bytea[], $8::bigint[], $9::bigint[], $10::bytea[], $11::bytea[], $12::bytea[], $13::bytea[], $14::bytea[], $15::bytea[],
			$16::bytea[], $17::bigint[]) u (entry, queue, pattern, time, size, dedup, key, message_id, error, details, message, original, first_stored)`+allowed, rows, args...)
	queueRows(b, `INSERT INTO longshore.holds SELECT (SELECT id FROM longshore.letters WHERE dedup = u.dedup), line, queue, key
		FROM unnest($5::bigint[], $6::bytea[], $7::bigint[], $8::bigint[], $9::bytea[]) u (entry, dedup, line, queue, key)`+allowed, reservations, args...)
}

// readLetters reads the first n matching letters, up to a total size.
func (d *database) readLetters(ctx context.Context, where *condition, order string, n, size int) (page []journal.DeadLetter, err error) {
	var row journal.DeadLetter
	var details, message, original []byte
	query := "SELECT id, group_id, coalesce(" + runningReplaySQL + "::text, ''), " + queueNamesSQL("l") + ", " + letterTime + ", key, message_id, error, details, message, original, " +
		"coalesce((SELECT k.key" + reservedLineSQL + "), ''), coalesce((SELECT k.entries" + reservedLineSQL + "), 0) FROM " +
		limitByBytes("SELECT * FROM longshore.letters WHERE "+where.String()+" ORDER BY "+order+" LIMIT "+where.arg(max(n, 0)), order, where.arg(size)) + " l ORDER BY " + order
	err = d.eachRow(ctx, query, where.args, []any{
		&row.ID, &row.Group, &row.Replay, scanText(&row.Endpoint), scanText(&row.Subscription), d.scanTime(&row.Time),
		scanText(&row.Key), scanText(&row.MessageID), scanText(&row.Error), &details, &message, &original, scanText(&row.HeldKey), &row.Held,
	}, func() {
		l := row
		l.Err = stored.DecodeLetter(&l.Letter, details, message, original)
		page = append(page, l)
	})
	return page, err
}

// ExpireDeadLetters implements [dlq.Store].
func (j *Journal) ExpireDeadLetters(ctx context.Context, t time.Time) (int, error) {
	return j.deleteLetters(ctx, `ARRAY(SELECT id FROM longshore.letters l WHERE queue = ANY(ARRAY(SELECT id FROM longshore.queues WHERE service = $1))
		AND time < $2 AND `+runningReplaySQL+" IS NULL LIMIT $3)", j.db.service, j.db.toDBNanos(t), stored.PageEntries)
}

// deleteLetters deletes dead letters and returns their number. ids is a SQL expression
// for an array of their IDs.
func (j *Journal) deleteLetters(ctx context.Context, ids string, args ...any) (n int, err error) {
	if err := j.writeUnfenced(ctx, func(b *pgx.Batch) {
		b.Queue("WITH gone AS (DELETE FROM longshore.letters WHERE id = ANY("+ids+") RETURNING 1) SELECT count(*) FROM gone", args...).QueryRow(scanInto(&n))
	}); err != nil {
		return 0, err
	}
	return n, nil
}
