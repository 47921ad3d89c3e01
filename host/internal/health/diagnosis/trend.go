// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"math"
	"time"
)

// This file has the findings that need a memory. The zero value of each type is ready to use.

// Burst follows the recent increase of a counter that starts at zero.
type Burst struct {
	before, total uint64
	since, latest time.Time
}

// Update takes the counter's value. It returns the increase since the counter last stood still for
// the time quiet, and when that increase began.
func (b *Burst) Update(total uint64, quiet time.Duration) (increase int, since time.Time) {
	now := time.Now()
	if now.Sub(b.latest) >= quiet {
		b.before = b.total
	}
	if total > b.total {
		if b.before == b.total {
			b.since = now
		}
		b.total, b.latest = total, now
	}
	return int(min(b.total-b.before, math.MaxInt)), b.since
}

const (
	// minBacklog is the least backlog that can be a problem.
	minBacklog = 1000
	// growthSteps is for how many minutes in a row a backlog must grow. One may be just a burst.
	growthSteps = 2
)

// Growth follows a backlog from minute to minute.
type Growth struct {
	backlog int
	at      time.Time
	steps   int
	since   time.Time
}

// Update takes the backlog, which is nil if unknown. It reports whether that keeps growing, and since when.
func (g *Growth) Update(backlog *int) (growing bool, since time.Time) {
	now := time.Now()
	switch {
	case backlog == nil:
		*g = Growth{}
		return false, time.Time{}
	case now.Sub(g.at) < time.Minute:
	case g.at.IsZero() || *backlog <= g.backlog:
		*g = Growth{backlog: *backlog, at: now, since: now}
	default:
		g.backlog, g.at = *backlog, now
		g.steps++
	}
	return g.steps >= growthSteps && *backlog > minBacklog, g.since
}
