// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// exportTolerance is how far an exported time may be from the stored one. Each process converts
// times with its own estimate of the database's clock.
const exportTolerance = time.Second

func (a admin) EditDeadLetter(ctx context.Context, id string, headers core.Headers, payload []byte) error {
	l, err := a.DeadLetter(ctx, id)
	if err != nil {
		return err
	}
	if err := stored.Edit(&l.Letter, l.Err, headers, payload); err != nil {
		return err
	}
	var n int
	err = a.j.writeUnfenced(ctx, func(b *pgx.Batch) {
		b.Queue("WITH edited AS (UPDATE longshore.letters l SET message = $2, original = $3, size = $4 WHERE id = $1 AND "+runningReplaySQL+" IS NULL RETURNING 1) SELECT count(*) FROM edited",
			stored.ParseID(id), stored.LetterMessage(&l.Letter), stored.LetterOriginal(&l.Letter), stored.LetterSize(&l.Letter)).QueryRow(scanInto(&n))
	})
	if err == nil && n == 0 {
		err = stored.NotEdited(id)
	}
	return err
}

func (a admin) AddDeadLetters(ctx context.Context, letters []dlq.Letter) (int, error) {
	var l dlq.Letter
	present := make(map[string]dlq.Letter)
	c := a.d.newCondition("service = $1").andIf(true, "id = ANY(?)", stored.LetterIDs(letters))
	if err := a.eachRow(ctx, "SELECT id, message_id, "+letterTime+" FROM longshore.letters WHERE "+c.String(), c,
		[]any{&l.ID, scanText(&l.MessageID), a.d.scanTime(&l.Time)}, func() { present[l.ID] = l }); err != nil {
		return 0, err
	}
	var rows []letterRow
	var dedups [][]byte
	for _, l := range stored.Imports(letters, present, exportTolerance) {
		row, err := a.d.letterRow(&l)
		if err != nil {
			return 0, a.d.wrapError(err)
		}
		row.imported = time.Now()
		rows, dedups = append(rows, row), append(dedups, row.dedup)
	}
	const count = "SELECT count(*) FROM longshore.letters WHERE dedup = ANY($1)"
	var before, after int
	if err := a.j.writeUnfenced(ctx, func(b *pgx.Batch) {
		b.Queue(count, dedups).QueryRow(scanInto(&before))
		a.d.insertLetters(b, &fence{service: a.d.service}, rows)
		b.Queue(count, dedups).QueryRow(scanInto(&after))
	}); err != nil {
		return 0, err
	}
	return after - before, nil
}
