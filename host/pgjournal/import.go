// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Imported counts what [Journal.Import] has moved.
type Imported struct {
	Copies      int `json:"copies"` // retry copies and scheduled messages without a name, including parked ones
	Local       int `json:"local"`  // local retries, including held ones
	DeadLetters int `json:"dead_letters"`
	Replays     int `json:"replays"` // running replays; finished ones are not imported
	Skipped     int `json:"skipped"` // messages that an earlier call has imported
	Named       int `json:"named"`   // messages that are scheduled by name
	// Superseded counts the named messages that were left out, because the service already has a
	// message with that name.
	Superseded int `json:"superseded"`
}

// Import adds the retries, scheduled messages, dead letters and running replays of a SQLite
// journal to this service, with new IDs. It does not change the file. If a host has the file
// open, the error matches journal.ErrInUse. If the file has an older format, the error matches
// journal.ErrNeedsMigration.
//
// It imports everything or nothing. A second call with the same file adds nothing, even
// if the messages have been handled or cancelled since. While it runs, the service's replicas
// cannot store or claim retries.
//
// Named messages keep their names, and never replace one that the service already has. Import
// before the service starts to cancel by name, because an earlier cancel finds nothing.
func (j *Journal) Import(ctx context.Context, sqlitePath string) (Imported, error) {
	from, err := openSource(ctx, sqlitePath)
	if err != nil {
		return Imported{}, err
	}
	defer from.close()
	im := &importer{d: j.db, from: from}
	if err := j.db.writeLock.with(ctx, func() error {
		return j.db.pool.runTx(ctx, func(tx pgx.Tx) error {
			im.tx = tx
			return im.run(ctx)
		})
	}); err != nil {
		return Imported{}, j.db.wrapError(fmt.Errorf("import %s: %w", sqlitePath, err))
	}
	return im.Imported, nil
}

// importer holds the state of one Import call.
type importer struct {
	Imported
	d       *database
	from    *sqliteSource
	tx      pgx.Tx
	replays map[int64]*dlq.Replay // the running replays, by their ID in the SQLite file
}

func (im *importer) run(ctx context.Context) (err error) {
	d := im.d
	if _, err := im.tx.Exec(ctx, "SET LOCAL idle_in_transaction_session_timeout = '30s'"); err != nil { // frees the locks if this process stalls
		return err
	}
	// Import named messages before taking the service's lock, because inserting one may wait for a row lock.
	if err := importAll(ctx, im, im.from.named, &im.Named, im.insertNamed); err != nil {
		return err
	}
	im.Named -= im.Superseded
	if err := im.send(ctx, d.lockMessages); err != nil {
		return err
	}
	if im.replays, err = im.from.replays(ctx); err != nil {
		return err
	}
	if err := importAll(ctx, im, im.from.copies, &im.Copies, func(b *pgx.Batch, page []entryRow) { d.insertCopies(b, page) }); err != nil {
		return err
	}
	if err := importAll(ctx, im, im.from.local, &im.Local, d.insertLocal); err != nil {
		return err
	}
	if err := importAll(ctx, im, im.from.letters, &im.DeadLetters, im.insertLetters); err != nil {
		return err
	}
	for _, r := range im.replays {
		if r.ID != "" {
			im.Replays++
		}
	}
	return im.from.checkStopped()
}

func (im *importer) send(ctx context.Context, queue func(b *pgx.Batch)) error {
	var b pgx.Batch
	queue(&b)
	return im.tx.SendBatch(ctx, &b).Close()
}

// visitor is called for each row of the SQLite file, with the row's size. The identity
// strings distinguish the row from all others, even those of other files.
type visitor[T any] func(row T, size int, identity ...string) error

// importAll inserts the rows that the read function visits, a page at a time. It
// records a hash of each row's identity, and skips rows that an earlier import has
// recorded.
func importAll[T any](ctx context.Context, im *importer, read func(context.Context, visitor[T]) error, count *int, insert func(*pgx.Batch, []T)) error {
	var (
		page         []T
		fingerprints [][]byte
		bytes        int
	)
	flush := func() error {
		var fresh []T
		var i int
		if err := im.send(ctx, func(b *pgx.Batch) {
			queueEach(b, `WITH added AS (INSERT INTO longshore.imports SELECT unnest($1::bytea[]) ON CONFLICT DO NOTHING RETURNING fingerprint)
				SELECT i - 1 FROM unnest($1) WITH ORDINALITY u (fingerprint, i) JOIN added USING (fingerprint) ORDER BY i`,
				[]any{fingerprints}, []any{&i}, func() { fresh = append(fresh, page[i]) })
		}); err != nil {
			return err
		}
		*count, im.Skipped = *count+len(fresh), im.Skipped+len(page)-len(fresh)
		page, fingerprints, bytes = nil, nil, 0
		return im.send(ctx, func(b *pgx.Batch) { insert(b, fresh) })
	}
	if err := read(ctx, func(row T, size int, identity ...string) error {
		page, fingerprints, bytes = append(page, row), append(fingerprints, digest(append(identity, im.d.service)...)), bytes+size
		if len(page) < stored.PageEntries && bytes < stored.PageBytes {
			return nil
		}
		return flush()
	}); err != nil {
		return err
	}
	return flush()
}

func (im *importer) insertNamed(b *pgx.Batch, page []sourceNamed) {
	for _, m := range page {
		c, _ := stored.DecodeCopy([]byte(m.body)) // a damaged message is imported too, and is parked when it is claimed
		b.Queue("INSERT INTO longshore.scheduled (service, name, endpoint, due, size, body) VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT DO NOTHING",
			im.d.service, []byte(m.name), []byte(m.endpoint), im.d.toDBNanos(time.Unix(0, m.due)), c.Message.Size(), []byte(m.body),
		).Exec(func(tag pgconn.CommandTag) error {
			if tag.RowsAffected() == 0 {
				im.Superseded++
			}
			return nil
		})
	}
}

func (im *importer) insertLetters(b *pgx.Batch, page []sourceLetter) {
	letters, pending := make([]letterRow, len(page)), make(map[*dlq.Replay][][]byte)
	var replays []*dlq.Replay
	for i := range page {
		letters[i] = page[i].letterRow
		letters[i].dedup = im.d.dedupValue("letter", letters[i].Key)
		if r := im.replays[page[i].replay]; r != nil {
			pending[r] = append(pending[r], letters[i].dedup)
			if len(pending[r]) == 1 {
				replays = append(replays, r)
			}
		}
	}
	im.d.insertLetters(b, &fence{service: im.d.service}, letters)
	for _, r := range replays {
		im.d.addToReplay(b, r, "dedup = ANY($2)", pending[r])
	}
}
