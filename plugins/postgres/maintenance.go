// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"time"
)

const (
	sweepInterval = time.Minute
	sweepsPerHour = int(time.Hour / sweepInterval)
)

// maintain removes expired deduplication IDs and temporary groups, and logs abandoned groups hourly.
func (s *session) maintain(ctx context.Context) {
	sweptTo := time.Unix(0, 0)
	for i := 0; sleep(ctx, sweepInterval, nil); i++ {
		if !s.schema.isCurrent() {
			continue
		}
		if i%sweepsPerHour == 0 {
			sweptTo = time.Unix(0, 0) // rescan for IDs that were locked or uncommitted during an earlier sweep
			s.logAbandoned(ctx)
			if err := s.db.call(ctx, "SELECT longshore_queue.remove_leftovers()", nil, nil); err != nil && ctx.Err() == nil {
				s.log.Warn("could not delete the last messages of removed groups", "error", err)
			}
		}
		var err error
		sweptTo, err = s.db.sweep(ctx, sweptTo)
		if err != nil && ctx.Err() == nil {
			s.log.Warn("could not remove expired deduplication IDs and temporary groups", "error", err)
		}
	}
}

// sweep removes the entries that expired after the time `since`. It returns the time to pass to the next call.
func (db *database) sweep(ctx context.Context, since time.Time) (next time.Time, err error) {
	for more := true; more && err == nil; {
		err = db.call(ctx, "SELECT * FROM longshore_queue.sweep($1)", []any{since}, &since, &more)
	}
	return since, err
}
