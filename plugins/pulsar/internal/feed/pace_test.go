// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"slices"
	"testing"
	"time"
)

func TestQueueLimitFollowsThePace(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		limit, prefetched int
		waits             []time.Duration // how long each message waited for the host
		want              int
	}{
		"slow with a backlog":    {1000, 100, []time.Duration{50 * ms, 50 * ms, 50 * ms, 50 * ms}, 2},
		"very slow":              {1000, 100, []time.Duration{time.Minute, time.Minute}, 1},
		"slow without a backlog": {1000, 3, []time.Duration{time.Minute, time.Minute}, 0},
		"one pause":              {1000, 900, []time.Duration{time.Minute}, 0},
		"fast":                   {1000, 900, slices.Repeat([]time.Duration{ms}, 64), 0},
		"fast again":             {2, 2, slices.Repeat([]time.Duration{ms}, 32), 1000},
		"slightly faster":        {2, 2, slices.Repeat([]time.Duration{25 * ms}, 8), 0},
	} {
		p, got := pace{limit: tt.limit, maxLimit: 1000}, 0
		for _, d := range tt.waits {
			p.taken, p.waited = p.taken+1, p.waited+d
			got = p.next(func() int { return tt.prefetched })
		}
		if got != tt.want {
			t.Errorf("%s: new limit %d, want %d", name, got, tt.want)
		}
	}
}
