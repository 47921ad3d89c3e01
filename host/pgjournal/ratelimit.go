// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// refilledSQL computes a token bucket's current balance. It allows for a clock that goes back, as in a failover.
const refilledSQL = "least($4, b.tokens + $3 * greatest(extract(epoch FROM now - b.updated)::float8, 0))"

// takeTokensSQL takes tokens from a rate limit's bucket. It reads the clock only after it has locked the row.
const takeTokensSQL = `
	INSERT INTO longshore.rate_limits AS b VALUES ($1, $2, $4::float8 - $5, clock_timestamp())
	ON CONFLICT (service, name) DO UPDATE
	SET (tokens, updated) = (SELECT ` + refilledSQL + ` - $5, now FROM clock_timestamp() now)
	WHERE (SELECT ` + refilledSQL + ` FROM clock_timestamp() now) >= $6
	RETURNING tokens`

// TakeTokens implements shared.Buckets.
func (s sharedStore) TakeTokens(ctx context.Context, bucket shared.Bucket, n int) (balance float64, taken bool, err error) {
	d := s.j.db
	args := []any{d.service, bucket.Name, bucket.PerSecond, bucket.Burst, n, bucket.MinBalance()}
	err = d.bucketLock.with(ctx, func() error {
		return d.transact(ctx, 0, func(b *pgx.Batch) {
			b.Queue(asyncCommit) // a database crash would lose only the latest token reservations
			queueEach(b, takeTokensSQL, args, []any{&balance}, func() { taken = true })
		})
	})
	return balance, taken, d.wrapError(err)
}
