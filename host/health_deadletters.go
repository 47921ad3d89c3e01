// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/clock"
)

// countInterval is how often the stored dead letters are counted. The host cannot keep the
// count itself, because operators and other replicas change the store too.
const countInterval = 5 * time.Second

// countDeadLetters counts the stored dead letters now, and again at intervals until the run ends.
func (r *run) countDeadLetters(ctx context.Context) {
	counter, ok := r.opts.journal.(dlq.Counter)
	if !ok {
		return
	}
	count := func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, countInterval)
		defer cancel()
		// After an error the last count stands. The journal's other users report its failure.
		if stats, err := callJournal(func() ([]dlq.Stats, error) { return counter.DeadLetterStats(ctx) }); err == nil {
			r.deadLetters.Store(&stats)
		}
	}
	count(ctx)
	r.counting.Go(func() {
		ticker := time.NewTicker(countInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				count(r.lifetime)
			case <-r.lifetime.Done():
				return
			}
		}
	})
}

// addDeadLetters adds the latest counts to a snapshot that has its endpoints.
func (r *run) addDeadLetters(now *Health) {
	all := r.deadLetters.Load()
	if all == nil {
		return
	}
	for _, stats := range *all {
		now.DeadLetters += stats.Count
		now.OldestDeadLetter = clock.Earliest(now.OldestDeadLetter, stats.Oldest)
		for _, e := range now.Endpoints {
			for i, s := range e.Subscriptions {
				if e.Name == stats.Endpoint && s.Name == stats.Subscription {
					e.Subscriptions[i].DeadLetters, e.Subscriptions[i].OldestDeadLetter = stats.Count, stats.Oldest
				}
			}
		}
	}
}
