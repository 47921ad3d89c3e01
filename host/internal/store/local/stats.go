// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/localretry"
)

// maxStatsAge is how long busy rounds may reuse the stats of a shared journal.
const maxStatsAge = 250 * time.Millisecond

// roundStats returns the journal's statistics, from which a round learns which queues have due entries.
func (f *Feeder) roundStats(ctx context.Context) ([]localretry.Stats, error) {
	if f.canReuseStats() {
		return f.stats, nil
	}
	stats, err := f.readStats(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.staleStats = false
	f.mu.Notify()
	return stats, err
}

// canReuseStats reports whether all queues with entries are busy. Busy queues claim again regardless
// of the stats, so reading new stats would only cost a round trip.
func (f *Feeder) canReuseStats() (reuse bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.shared == nil || f.writer.Stopped() || time.Since(f.statsReadAt) >= maxStatsAge {
		return false
	}
	for _, q := range f.queues {
		if q.busy {
			reuse = true
		} else if q.stats.Waiting > 0 {
			return false
		}
	}
	return reuse
}

func (f *Feeder) readStats(ctx context.Context) ([]localretry.Stats, error) {
	stats, err := f.store.LocalStats(ctx)
	if err != nil {
		return nil, err
	}
	f.stats, f.statsReadAt = stats, time.Now()
	orphans := make(lograte.OrphanCounts)
	defer f.orphans.Update(orphans) // deferred, so that it runs after the lock is released
	f.mu.Lock()
	defer f.mu.Unlock()
	f.orphaned, f.orphanedScheduled = 0, 0
	for _, q := range f.queues {
		q.stats, q.busy = localretry.Stats{}, false
	}
	for _, s := range stats {
		if q := f.queueOf(&s); q != nil {
			q.stats = s
		} else {
			f.orphaned += s.Waiting
			f.orphanedScheduled += f.scheduled(&s)
			orphans[core.Destination{Endpoint: s.Endpoint, Name: s.Subscription}] = s.Waiting
		}
	}
	for _, q := range f.queues {
		q.updateGroups()
	}
	return stats, nil
}

// scheduled returns how many of a subscription's entries are delayed messages. The count may be stale.
func (f *Feeder) scheduled(s *localretry.Stats) int {
	if f.Delayed == nil {
		return 0
	}
	return min(f.Delayed()[core.Destination{Endpoint: s.Endpoint, Name: s.Subscription}], s.Waiting-s.Held)
}

func (f *Feeder) queueOf(s *localretry.Stats) *Queue {
	return f.queues[core.Destination{Endpoint: s.Endpoint, Name: s.Subscription}]
}
