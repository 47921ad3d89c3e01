// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"

	"github.com/longshore-go/longshore/host/dlq"
)

// DeadLetterStats implements [dlq.Counter]. It reads one letter of each group.
func (j *Journal) DeadLetterStats(ctx context.Context) (all []dlq.Stats, err error) {
	var s dlq.Stats
	err = j.db.eachRow(ctx, `SELECT endpoint, subscription, sum(size)::bigint,
		min((SELECT `+letterTime+` FROM longshore.letters WHERE group_id = g.id ORDER BY id + 0 LIMIT 1))
		FROM longshore.queues q JOIN longshore.letter_groups g ON g.queue = q.id WHERE service = $1 AND size > 0 GROUP BY 1, 2 ORDER BY 1, 2`,
		[]any{j.db.service}, []any{scanText(&s.Endpoint), scanText(&s.Subscription), &s.Count, j.db.scanTime(&s.Oldest)}, func() { all = append(all, s) })
	return all, j.db.wrapError(err)
}
