// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"math"
	"time"
)

// This file has the findings that depend on earlier samples. The zero value of each type is ready to use.

// Burst tracks the recent increase of a counter that starts at zero.
type Burst struct {
	before, total uint64
	since, latest time.Time
}

// Update records the counter's value. It returns how much the counter has grown in the current burst, and
// when that burst began. A burst ends once the counter has been unchanged for the given duration.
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
	// minBacklog is the size above which a growing backlog is a problem.
	minBacklog = 1000
	// growthSteps is how many minutes in a row a backlog must grow. A single minute may be just a burst.
	growthSteps = 2
)

// Growth compares a backlog from minute to minute.
type Growth struct {
	backlog int
	at      time.Time
	steps   int
	since   time.Time
}

// Update takes the backlog, or nil if it is unknown, and reports whether and since when it is growing.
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
