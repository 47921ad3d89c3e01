// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/outboxadmin"
	"github.com/longshore-go/longshore/internal/outboxid"
)

const hintOutbox = "it may have been published, parked or cancelled"

// arrivalsOf starts a condition on the service that selects the index outbox_arrivals.
const arrivalsOf = "service || '' = "

// outboxPage returns a query for the oldest messages that match c. order is a result of idSortKey.
func outboxPage(columns string, c *condition, order string, limit int) string {
	page := "SELECT *, octet_length(message) AS size FROM longshore.outbox WHERE " + c.String() + " ORDER BY " + order + " LIMIT " + c.arg(limit)
	return "SELECT " + columns + " FROM " + limitByBytes(page, "id", c.arg(stored.PageBytes)) + " o ORDER BY id"
}

func (a admin) ListOutbox(ctx context.Context, f outboxadmin.Filter, limit int) (page []journal.Entry, err error) {
	var (
		row      int64
		endpoint string
		due      time.Time
		message  []byte
	)
	c := a.outboxCondition(f)
	// Without the index of arrivals, each page of a whole outbox would sort all of it.
	byArrival := f.Endpoint == "" && f.Destination == ""
	c.andIf(byArrival, arrivalsOf+"?", cmp.Or(f.Service, a.d.service)).
		andIf(byArrival, "id + 0 > ?", f.AfterID).
		andIf(byArrival && len(f.Rows) > 0, "id + 0 = ANY(?)", f.Rows)
	err = a.eachRow(ctx, outboxPage("id, endpoint, due, message", c, idSortKey(byArrival), limit), c, []any{&row, scanText(&endpoint), a.d.scanTime(&due), &message}, func() {
		e := journal.Entry{State: journal.StateWaiting}
		e.ID, e.Due = outboxid.Format(row), cmp.Or(due, time.Now())
		e.Copy, e.Err = stored.DecodeCopy(message)
		e.Copy.To.Endpoint = endpoint // a move changes only the column
		e.Copy.Endpoint = ""          // see outboxRow
		page = append(page, e)
	})
	return page, err
}

func (a admin) GetOutbox(ctx context.Context, id string) (journal.Entry, error) {
	row, _ := outboxid.Parse(id) // no message has the row 0
	page, err := a.ListOutbox(ctx, outboxadmin.Filter{Rows: []int64{row}}, 1)
	return stored.First(page, err, a.notFound(id, hintOutbox))
}

func (a admin) ParkOutbox(ctx context.Context, id string) (string, error) {
	row, _ := outboxid.Parse(id)
	var retryIDs []string
	err := a.d.writeLock.with(ctx, func() error {
		return a.d.pool.runTx(ctx, func(tx pgx.Tx) error {
			o, err := a.takeOutgoing(ctx, tx, row)
			if err != nil {
				return err
			}
			if due := time.Now().Add(outboxadmin.ParkDelay); o.Due.Before(due) {
				o.Due = due
			}
			o.Reason = cmp.Or(o.Reason, "an operator parked it while it was in the outbox")
			var b pgx.Batch
			a.d.findCopies(&b, a.d.insertCopies(&b, copyRows([]host.JournalEntry{entryOf(&o)})), &retryIDs)
			return tx.SendBatch(ctx, &b).Close()
		})
	})
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return "", a.notFound(id, hintOutbox)
	case err != nil:
		return "", a.d.wrapError(err)
	}
	return retryIDs[0], nil
}

// takeOutgoing locks the service's messages, and deletes and returns one from its outbox.
func (a admin) takeOutgoing(ctx context.Context, tx pgx.Tx, row int64) (shared.Outgoing, error) {
	var (
		b        pgx.Batch
		endpoint string
		due      *int64
		message  []byte
	)
	a.d.lockMessages(&b)
	b.Queue("DELETE FROM longshore.outbox WHERE service = $1 AND id = $2 RETURNING endpoint, due, message", a.d.service, row).
		QueryRow(scanInto(scanText(&endpoint), &due, &message))
	if err := tx.SendBatch(ctx, &b).Close(); err != nil {
		return shared.Outgoing{}, err
	}
	o := a.d.decodeOutgoing(message, due)
	o.ID, o.Endpoint = row, endpoint
	return o, nil
}
