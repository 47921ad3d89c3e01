// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// isDelayed is a SQL condition for delayed messages that a broker move took from the old broker's queue. They
// are stored as local entries, so that they run only for their own subscription. They
// count as scheduled until they queue under their order key or reach a handler.
//
// Rescheduling a local entry sets its attempt column. Earlier releases do not set it, so the condition
// also reads the first two bytes of the body: the number of attempts and the length of the history.
const isDelayed = "(local AND line IS NULL AND NOT damaged AND attempt = 0 AND key LIKE '" + stored.DelayedKeyPrefix + "%'" +
	" AND substring(body FOR 2) = decode('0000', 'hex'))"

var _ shared.DelayCounter = sharedStore{}

// CountDelayed implements shared.DelayCounter.
func (s sharedStore) CountDelayed(ctx context.Context) (map[core.Destination]int, error) {
	return admin{s.j, s.j.db}.CountDelayed(ctx)
}

// CountDelayed implements operator.Replicated. It scans the entries, because a counter or an index would
// slow down every retry.
func (a admin) CountDelayed(ctx context.Context) (map[core.Destination]int, error) {
	query := "SELECT " + queueNamesSQL("e") + ", n FROM (SELECT queue, count(*) AS n FROM longshore.entries WHERE service = $1 AND " + isDelayed +
		" AND EXISTS (SELECT FROM " + usedLocalQueues + ") GROUP BY 1) e"
	var (
		at core.Destination
		n  int
	)
	counts := make(map[core.Destination]int)
	err := a.read(ctx, func() error {
		return a.d.transact(ctx, 0, func(b *pgx.Batch) {
			b.Queue(gentleScans)
			queueEach(b, query, []any{a.d.service}, []any{scanText(&at.Endpoint), scanText(&at.Name), &n}, func() { counts[at] = n })
		})
	})
	return counts, err
}
