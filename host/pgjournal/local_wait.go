// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/localretry"
)

// queueFindWaits adds a query to the batch that sets d.hasWaits to whether the table of waits exists. A
// migration can add the table at any time, and a failover can undo that.
func (d *database) queueFindWaits(b *pgx.Batch) {
	var exists bool
	queueEach(b, "SELECT to_regclass('longshore.waits') IS NOT NULL", nil, []any{&exists}, func() { d.hasWaits.Store(exists) })
}

// findWaits updates d.hasWaits, for callers that cannot rely on a heartbeat to do so.
func (d *database) findWaits(ctx context.Context) error {
	return d.transact(ctx, 0, d.queueFindWaits)
}

// awaitsID returns the value of the awaits column, which is nil for an ordinary entry.
func awaitsID(to core.Destination) any {
	if to.IsZero() {
		return nil
	}
	return hash(to.Endpoint, to.Name)
}

// appendAwaits appends the values of the columns awaits, awaits_endpoint and awaits_name to a row.
func appendAwaits(row []any, to core.Destination) []any {
	if to.IsZero() {
		return append(row, nil, nil, nil)
	}
	return append(row, awaitsID(to), []byte(to.Endpoint), []byte(to.Name))
}

// statsWithWaits returns a row for each destination that a subscription's entries await, or one row if there
// is none. It looks for a ready entry starting with the newest, because claims leave dead rows among the oldest.
const statsWithWaits = `
WITH q AS MATERIALIZED (
	SELECT *, (SELECT due FROM longshore.entries WHERE queue = q.id AND local AND awaits IS NULL AND ` + isClaimable + ` ORDER BY due + 0 LIMIT 1) AS due
	FROM ` + usedLocalQueues + `)
SELECT q.endpoint, subscription, q.entries, held, lines, due, w.endpoint, w.name, coalesce(w.entries, 0),
	(SELECT id FROM longshore.entries WHERE queue = w.queue AND awaits = w.awaits AND ` + isClaimable + ` ORDER BY id + 0 DESC LIMIT 1) IS NOT NULL
FROM q LEFT JOIN longshore.waits w ON w.queue = q.id ORDER BY q.endpoint, subscription, w.endpoint, w.name`

func (d *database) localStatsWithWaits(ctx context.Context) (all []localretry.Stats, err error) {
	var (
		s localretry.Stats
		w localretry.Wait
	)
	dest := append(d.statsDest(&s), scanText(&w.Awaits.Endpoint), scanText(&w.Awaits.Name), &w.Entries, &w.Ready)
	err = d.eachRow(ctx, statsWithWaits, []any{d.service}, dest, func() {
		if n := len(all); n == 0 || all[n-1].Endpoint != s.Endpoint || all[n-1].Subscription != s.Subscription {
			all = append(all, s)
		}
		if w.Entries == 0 {
			return
		}
		last := &all[len(all)-1]
		if last.Waits == nil {
			last.Waits = new([]localretry.Wait)
		}
		*last.Waits = append(*last.Waits, w)
	})
	return all, err
}

// awaitsColumns returns SQL expressions for the endpoint and the name that an entry awaits.
func (a admin) awaitsColumns(ctx context.Context) (endpoint, name string, err error) {
	err = a.read(ctx, func() error { return a.d.findWaits(ctx) })
	if !a.d.hasWaits.Load() {
		return "NULL::bytea", "NULL::bytea", err
	}
	return "awaits_endpoint", "awaits_name", err
}
