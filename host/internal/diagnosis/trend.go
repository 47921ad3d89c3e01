// SPDX-License-Identifier: Apache-2.0

package diagnosis

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/stall"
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

// recovery is how long a sampled finding may outlast its cause.
const recovery = 3 * stall.Interval

// Onsets remembers when findings first appeared, and when another one last explained them.
type Onsets struct{ seen, explained map[identity]time.Time }

// Lasting takes all current findings, and sets Since in those that lack it. It returns the ones that
// have lasted long enough to be problems, and are not left over from a cause that has just ended.
func (o *Onsets) Lasting(all []Finding) (lasting []Finding) {
	earlier, now := o.seen, time.Now()
	o.seen = nil
	for _, f := range all {
		if f.Since.IsZero() {
			id := f.identity()
			id.cause = "" // an outage goes on when its error changes
			f.Since = cmp.Or(earlier[id], now)
			if o.seen == nil {
				o.seen = make(map[identity]time.Time)
			}
			o.seen[id] = f.Since
		}
		if after := kindOf(f.Kind).after; after == 0 || now.Sub(f.Since) >= after {
			lasting = append(lasting, f)
		}
	}
	return o.withoutAftereffects(lasting)
}

// withoutAftereffects removes the sampled findings whose cause has just ended.
func (o *Onsets) withoutAftereffects(all []Finding) []Finding {
	earlier, now := o.explained, time.Now()
	o.explained = make(map[identity]time.Time)
	return slices.DeleteFunc(slices.Clone(all), func(f Finding) bool {
		id := f.identity()
		if f.explainedBy(all) {
			o.explained[id] = now
			return false
		}
		o.explained[id] = earlier[id]
		return kindOf(f.Kind).sampled && now.Sub(earlier[id]) < recovery
	})
}
