// SPDX-License-Identifier: Apache-2.0

package crash

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// partitionIdle is how long a partition must deliver nothing to count as newly assigned.
const partitionIdle = time.Minute

// partitions detects the partitions that a rebalance assigns. A plugin that outlives its crashed host leaves
// the consumer group at once, so its partitions can arrive here before the crash is noticed.
type partitions struct {
	mu    sync.Mutex
	known map[string]*partition
}

type partition struct {
	arrived time.Time // when the partition was assigned; zero once every replica has sent a later heartbeat
	latest  time.Time // the time of its latest delivery
}

// doubtful records a delivery, and reports whether its partition may come from a crashed replica.
func (ps *partitions) doubtful(d Delivery, view *shared.View) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.known[d.Scope]
	if p == nil {
		if len(ps.known) == maxFeeds {
			return false
		}
		p = new(partition)
		ps.known[strings.Clone(d.Scope)] = p
	}
	if d.Received.Sub(p.latest) > partitionIdle {
		p.arrived = d.Received
	}
	p.latest = d.Received
	if !p.arrived.IsZero() && allHeardSince(view, p.arrived) {
		p.arrived = time.Time{}
	}
	return !p.arrived.IsZero()
}

// allHeardSince reports whether every other replica has sent a heartbeat after t.
func allHeardSince(view *shared.View, t time.Time) bool {
	return !slices.ContainsFunc(view.Replicas, func(r shared.Replica) bool {
		return r.ID != view.Lease.Owner && !r.Seen.After(t)
	})
}
