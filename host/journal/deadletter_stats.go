// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
)

// DeadLetterStats implements [dlq.Counter]. It reads one letter of each group.
func (j *Journal) DeadLetterStats(ctx context.Context) (all []dlq.Stats, err error) {
	var s dlq.Stats
	var oldest int64
	err = j.db.read(ctx, func() error {
		return j.db.eachRow(`SELECT endpoint, subscription, sum(size), min((SELECT `+letterTime+` FROM letters WHERE group_id = g.id ORDER BY id LIMIT 1))
			FROM letter_groups g WHERE size > 0 GROUP BY 1, 2 ORDER BY 1, 2`, nil, []any{&s.Endpoint, &s.Subscription, &s.Count, &oldest},
			func() bool {
				s.Oldest = time.Unix(0, oldest)
				all = append(all, s)
				return true
			})
	})
	return all, err
}
