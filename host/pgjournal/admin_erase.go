// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/erasure"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Erasure implements operator.Builtin.
func (a admin) Erasure() erasure.Store { return eraser{a} }

// eraser implements erasure.Store.
type eraser struct{ admin }

func (e eraser) Last(ctx context.Context) (entry int64, name string, err error) {
	err = e.read(ctx, func() error {
		if err := e.d.eachRow(ctx, "SELECT coalesce(max(id), 0) FROM longshore.entries", nil, []any{&entry}, func() {}); err != nil {
			return err
		}
		return e.d.eachRow(ctx, "SELECT name FROM longshore.scheduled WHERE service = $1 ORDER BY name DESC LIMIT 1",
			[]any{e.d.service}, []any{scanText(&name)}, func() {})
	})
	return entry, name, err
}

func (e eraser) Split(ctx context.Context, s erasure.Split) ([]string, bool, error) {
	c := e.d.newCondition("service = $1", "local", "NOT "+isClaimed).andIf(true, "id = ?", stored.ParseID(s.ID)).andIf(true, "body = ?", s.Body)
	statement := "DELETE FROM longshore.entries"
	if s.Rest != nil {
		statement = "UPDATE longshore.entries SET body = " + c.arg(s.Rest)
	}
	ids, err := e.replaceByCopies(ctx, func(b *pgx.Batch) {
		b.Queue(statement+" WHERE "+c.String()+" RETURNING 1", c.args...).QueryRow(scanInto(new(int)))
	}, func() []host.JournalEntry { return s.Copies })
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, false, nil
	}
	return ids, err == nil, e.d.wrapError(err)
}

// Delete skips locked rows, because waiting for one while holding the service-wide lock would block the service.
func (e eraser) Delete(ctx context.Context, t stored.Table, rows []erasure.Row) (deleted []string, err error) {
	if err := e.j.writeUnfenced(ctx, func(b *pgx.Batch) {
		for _, r := range rows {
			table, c := e.rowCondition(t, r)
			queueEach(b, "DELETE FROM "+table+" WHERE ctid = (SELECT ctid FROM "+table+" l WHERE "+c.String()+" FOR UPDATE SKIP LOCKED) RETURNING 1",
				c.args, []any{new(int)}, func() { deleted = append(deleted, r.ID) })
		}
	}); err != nil {
		return nil, err
	}
	return deleted, nil
}

// rowCondition returns the table of a row, and the condition under which it may be deleted. The
// table's alias is l.
func (e eraser) rowCondition(t stored.Table, r erasure.Row) (string, *condition) {
	switch t {
	case stored.Outbox:
		row := stored.OutboxRow(r.ID)
		return "longshore.outbox", e.d.newCondition(arrivalsOf+"$1").andIf(true, "id + 0 = ?", row)
	case stored.Named:
		name := stored.NameOf(r.ID)
		return "longshore.scheduled", e.d.newCondition("service = $1").andIf(true, "name = ?", []byte(name)).
			andIf(true, "due + 0 = ?", e.d.toDBNanos(r.Due)).andIf(r.Message != nil, "body = ?", r.Message)
	case stored.Entries:
		return "longshore.entries", e.d.newCondition("service = $1", "NOT "+isClaimed).andIf(true, "id = ?", stored.ParseID(r.ID))
	default:
		return "longshore.letters", e.d.newCondition("service = $1", runningReplaySQL+" IS NULL").andIf(true, "id = ?", stored.ParseID(r.ID)).
			andIf(true, "error = ?", []byte(r.Error)).andIf(r.Message != nil, "message = ?", r.Message)
	}
}

func (e eraser) ClearTraces(ctx context.Context, t erasure.Traces) error {
	var (
		id                     int64
		key, reason, lastError string
		marks, reasons, errs   []int64
	)
	c := e.d.newCondition()
	if err := e.eachRow(ctx, "SELECT hash, key FROM longshore.crash_marks WHERE service = $1", c, []any{&id, scanText(&key)}, func() {
		if t.Mark(key) {
			marks = append(marks, id)
		}
	}); err != nil {
		return err
	}
	if err := e.eachRow(ctx, "SELECT id, reason, error FROM longshore.replays WHERE service = $1", c, []any{&id, scanText(&reason), scanText(&lastError)}, func() {
		if reason != "" && t.Replay(stored.FormatID(id), reason) {
			reasons = append(reasons, id)
		}
		if t.Replay(stored.FormatID(id), lastError) {
			errs = append(errs, id)
		}
	}); err != nil {
		return err
	}
	return e.j.writeUnfenced(ctx, func(b *pgx.Batch) {
		b.Queue("DELETE FROM longshore.crash_marks WHERE service = $1 AND hash = ANY($2)", e.d.service, marks)
		b.Queue("UPDATE longshore.replays SET reason = $2 WHERE id = ANY($1)", reasons, []byte(erasure.ErasedReason))
		b.Queue("UPDATE longshore.replays SET error = '' WHERE service = $1 AND error <> '' AND (id = ANY($2) OR state <> 'running')", e.d.service, errs)
	})
}

// Scrub does nothing, because only the server can write to its files.
func (eraser) Scrub(context.Context) error { return nil }
