// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/pluginapi"
)

// failedClaim is a claim (a query that leases messages) whose messages may not have reached the driver.
// A subscription requeues them before it claims again, so it has at most one failedClaim.
type failedClaim struct {
	pending   bool
	token     int64
	delivered []int64 // IDs of the messages that did reach the driver
}

func (c *failedClaim) record(token int64, deliveries []pluginapi.Delivery) {
	delivered := make([]int64, len(deliveries)) // never nil, because pgx would send a nil slice as NULL
	for i, d := range deliveries {
		delivered[i] = d.Handle.(handle).message
	}
	*c = failedClaim{pending: true, token: token, delivered: delivered}
}

// refundQuery finds a claim's messages by its token, because its reply may have been lost. Tokens have
// no index, so it searches backward from the latest time at which the lease can end. The limit keeps
// it short. Messages beyond the limit return when their leases expire.
const refundQuery = `SELECT settle($1, array_agg(message_id), array_agg(lease), array_agg('u'::"char"), array_agg(0::bigint)) FROM (
	SELECT message_id, lease FROM deliveries
	WHERE group_id = $1 AND due BETWEEN (SELECT due_from FROM cursor_of($1)) AND (SELECT clock_timestamp() + $2::interval)
	ORDER BY due DESC LIMIT 100000
) recent WHERE lease = $3 AND message_id <> ALL ($4::bigint[])`

// refundFailedClaim requeues the messages of a failed claim, if any. They keep their order and attempt counts.
func (r *reader) refundFailedClaim(ctx context.Context) error {
	if !r.failed.pending {
		return nil
	}
	err := r.db.transactOnIndexes(ctx, func(b *pgx.Batch) {
		b.Queue("SELECT lock_group($1)", r.group) // waits for the claim, which may still be running
		b.Queue(refundQuery, r.group, r.lease, r.failed.token, r.failed.delivered)
	})
	if err == nil {
		*r.failed = failedClaim{}
	}
	return err
}
