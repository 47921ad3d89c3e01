// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/localretry"
)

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

// localStatsQuery returns a row for each destination that a subscription's entries await, or one row if there
// is none. It looks for a ready entry starting with the newest, because claims leave dead rows among the oldest.
const localStatsQuery = `
WITH q AS MATERIALIZED (
	SELECT *, (SELECT due FROM longshore.entries WHERE queue = q.id AND local AND awaits IS NULL AND ` + isClaimable + ` ORDER BY due + 0 LIMIT 1) AS due
	FROM ` + usedLocalQueues + `)
SELECT q.endpoint, subscription, q.entries, held, lines, due, w.endpoint, w.name, coalesce(w.entries, 0),
	(SELECT id FROM longshore.entries WHERE queue = w.queue AND awaits = w.awaits AND ` + isClaimable + ` ORDER BY id + 0 DESC LIMIT 1) IS NOT NULL
FROM q LEFT JOIN longshore.waits w ON w.queue = q.id ORDER BY q.endpoint, subscription, w.endpoint, w.name`

func (d *database) localStats(ctx context.Context) (all []localretry.Stats, err error) {
	var (
		s localretry.Stats
		w localretry.Wait
	)
	dest := []any{
		scanText(&s.Endpoint), scanText(&s.Subscription), &s.Waiting, &s.Held, &s.HeldKeys, d.scanTime(&s.NextDue),
		scanText(&w.Awaits.Endpoint), scanText(&w.Awaits.Name), &w.Entries, &w.Ready,
	}
	err = d.eachRow(ctx, localStatsQuery, []any{d.service}, dest, func() {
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
