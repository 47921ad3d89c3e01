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
		if !s.schema.current.Load() {
			continue
		}
		if i%sweepsPerHour == 0 {
			sweptTo = time.Unix(0, 0) // for IDs that were locked or uncommitted when a sweep passed them
			s.logAbandoned(ctx)
		}
		for more := true; more; {
			err := s.db.call(ctx, "SELECT * FROM longshore_queue.sweep($1)", []any{sweptTo}, &sweptTo, &more)
			if err != nil && ctx.Err() == nil {
				s.log.Warn("could not remove expired deduplication IDs and temporary groups", "error", err)
			}
			more = more && err == nil
		}
	}
}
