// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// arrivalsOf starts a SQL condition on the service column. The || makes the planner use the index outbox_arrivals.
const arrivalsOf = "service || '' = "

// outboxPage returns a query for the oldest messages that match c. order is the SQL sort key from idSortKey.
func outboxPage(columns string, c *condition, order string, limit int) string {
	page := "SELECT *, octet_length(message) AS size FROM longshore.outbox WHERE " + c.String() + " ORDER BY " + order + " LIMIT " + c.arg(limit)
	return "SELECT " + columns + " FROM " + limitByBytes(page, "id", c.arg(stored.PageBytes)) + " o ORDER BY id"
}

func (a admin) ListOutbox(ctx context.Context, f operator.OutboxFilter, limit int) (page []journal.Entry, err error) {
	var (
		row      int64
		endpoint string
		due      time.Time
		message  []byte
	)
	c := a.outboxCondition(f)
	// List by ID through the index outbox_arrivals. Otherwise each unfiltered page would sort the whole outbox.
	byArrival := f.Endpoint == "" && f.Destination == ""
	c.andIf(byArrival, arrivalsOf+"?", cmp.Or(f.Service, a.d.service)).
		andIf(byArrival, "id + 0 > ?", stored.OutboxRow(f.After)).
		andIf(byArrival && len(f.IDs) > 0, "id + 0 = ANY(?)", outboxRows(f.IDs))
	err = a.eachRow(ctx, outboxPage("id, endpoint, due, message", c, idSortKey(byArrival), limit), c, []any{&row, scanText(&endpoint), a.d.scanTime(&due), &message}, func() {
		e := journal.Entry{State: journal.StateWaiting}
		e.ID, e.Due = stored.OutboxID(row), cmp.Or(due, time.Now())
		e.Copy, e.Err = stored.DecodeCopy(message)
		e.Copy.To.Endpoint = endpoint // a change of endpoint updates only that column, not the encoded copy
		e.Copy.Endpoint = ""          // the outbox stores its dedup token in this field; see outboxRow
		page = append(page, e)
	})
	return page, err
}

func (a admin) ParkOutbox(ctx context.Context, id string) (string, error) {
	var (
		row      = stored.OutboxRow(id)
		endpoint string
		due      *int64
		message  []byte
	)
	ids, err := a.replaceByCopies(ctx, func(b *pgx.Batch) {
		b.Queue("DELETE FROM longshore.outbox WHERE service = $1 AND id = $2 RETURNING endpoint, due, message", a.d.service, row).
			QueryRow(scanInto(scanText(&endpoint), &due, &message))
	}, func() []host.JournalEntry {
		o := a.d.decodeOutgoing(message, due)
		o.ID, o.Copy.To.Endpoint = row, endpoint
		return []host.JournalEntry{operator.Parked(o.Entry(), "in the outbox")}
	})
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return "", a.notFound(id, stored.HintOutbox)
	case err != nil:
		return "", a.d.wrapError(err)
	}
	return ids[0], nil
}

// replaceByCopies replaces messages with ordinary journal entries in one locked transaction. The function take
// adds the statements that remove the originals. If they succeed, the entries are inserted and their IDs returned.
func (a admin) replaceByCopies(ctx context.Context, take func(*pgx.Batch), copies func() []host.JournalEntry) (ids []string, _ error) {
	err := a.d.writeLock.with(ctx, func() error {
		return a.d.pool.runTx(ctx, func(tx pgx.Tx) error {
			var first, second pgx.Batch
			a.d.lockMessages(&first)
			take(&first)
			if err := tx.SendBatch(ctx, &first).Close(); err != nil {
				return err
			}
			a.d.findCopies(&second, a.d.insertCopies(&second, copyRows(copies())), &ids)
			return tx.SendBatch(ctx, &second).Close()
		})
	})
	return ids, err
}
