// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/localretry"
)

// Queue is the local retries of one subscription. Its methods do not block, and may be called
// with the subscription's lock held.
type Queue struct {
	// Target must be set before Feeder.Start.
	Target Target

	f                 *Feeder
	at                core.Destination
	keepOrder         bool
	letterReservesKey bool // a stored dead letter holds its key

	// Used by the feeder's goroutine alone.
	nextClaim, nextCorrection time.Time

	// Guarded by the feeder's lock.
	keys    keyCounts
	stats   localretry.Stats
	claimed map[string]struct{} // injected and not yet settled
	lookups lookups
	bytes   int64 // of those
	starved bool  // more entries were due than the subscription had room for
	pace    pace
	// followers grows as lines advance and shrinks as they stop, so that little is read in vain.
	followers int
}

// Queue adds a subscription. It returns nil if f is nil.
func (f *Feeder) Queue(at core.Destination, keepOrder, letterReservesKey bool) *Queue {
	if f == nil {
		return nil
	}
	f.queues[at] = &Queue{f: f, at: at, keepOrder: keepOrder, letterReservesKey: letterReservesKey, keys: newKeyCounts(), claimed: make(map[string]struct{})}
	return f.queues[at]
}

// Add stores an entry. It calls done once, on any goroutine, when the entry is durable or
// shutdown has given up on it. Entries are stored in the order of the calls. If canWait is set,
// the entry waits a moment for others to share its commit.
func (q *Queue) Add(e localretry.Entry, canWait bool, done func(error)) {
	e.Endpoint, e.Subscription = q.at.Endpoint, q.at.Name
	e.Key = q.f.keyOr(e.Key)
	q.add(write{op: opAdd, entry: e, blocks: e.OrderKey, done: done, canWait: canWait})
}

// AddDeadLetter is like Add for a dead letter that holds an ordering key.
func (q *Queue) AddDeadLetter(l dlq.Letter, key string, done func(error)) {
	key, l.Key = orderKey(key), q.f.keyOr(l.Key)
	q.add(write{op: opDeadLetter, letter: &localretry.DeadLetter{Letter: l, HoldKey: key}, blocks: key, done: done})
}

func (q *Queue) add(w write) {
	w.queue = q
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	if q.f.shared == nil {
		q.keys.add(w.blocks, 1)
	} else if w.blocks != "" {
		q.lookups.noteAdd(w.blocks)
	}
	q.f.enqueue(w)
}

// Holds reports whether a new message with the ordering key must go to the journal, because
// earlier ones may wait there. l is the message's result of Ask.
func (q *Queue) Blocked(key string, l *Lookup) bool {
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	if l != nil {
		return !q.f.leased(l.lease) || q.lookups.blocked(l, orderKey(key))
	}
	return len(q.keys.buckets) > 0 && q.keys.has(orderKey(key))
}

// Stats returns the journal's latest counts. They are zero if q is nil.
func (q *Queue) Stats() localretry.Stats {
	if q == nil {
		return localretry.Stats{}
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	return q.stats
}

// loadKeys replaces the key counts. No commit may run meanwhile.
func (q *Queue) loadKeys(ctx context.Context) error {
	if !q.keepOrder || q.f.shared != nil {
		return nil
	}
	keys := newKeyCounts()
	if err := q.f.store.HeldKeys(ctx, q.at.Endpoint, q.at.Name, keys.add); err != nil {
		return err
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	for _, w := range q.f.writer.Queued() {
		if w.queue == q {
			keys.add(w.blocks, 1)
		}
	}
	q.keys = keys
	return nil
}

// correctKeys forgets keys that were freed elsewhere, by a cancelled retry or a replayed dead
// letter. Their messages would otherwise keep taking the slow way through the journal.
func (q *Queue) correctKeys(ctx context.Context) error {
	const restPerLoad = 20 // keeps loading to a twentieth of the feeder's time
	q.f.mu.Lock()
	stale := len(q.keys.buckets) > q.stats.HeldKeys+len(q.f.writer.Queued())
	q.f.mu.Unlock()
	if !stale || time.Now().Before(q.nextCorrection) {
		return nil
	}
	start := time.Now()
	err := q.loadKeys(ctx)
	q.nextCorrection = time.Now().Add(restPerLoad * time.Since(start))
	return err
}
