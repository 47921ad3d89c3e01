// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/base/budget"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Queue stores and feeds the local retries of one subscription. Its methods do not block, so
// callers may hold the subscription's lock.
type Queue struct {
	// Target must be set before Feeder.Start.
	Target Target

	f                 *Feeder
	at                core.Destination
	memory            *budget.Share // limits the size of the claimed messages
	keepOrder         bool
	letterReservesKey bool // a stored dead letter keeps its key blocked

	// Only the feeder's goroutine uses these fields.
	nextClaim, nextCorrection time.Time
	busy                      bool // the latest round claimed at least busyPace entries
	// claimFailed makes the next round claim even if nothing is due. Another replica whose claim also hangs
	// may hold the entries, so only a successful claim shows that the journal has recovered.
	claimFailed bool
	// undercounted means that the key counts may be too low, because a failed write may have taken
	// effect. Repeating it would store an entry twice, or free a key twice. No key is freed until the
	// counts are reloaded with no such write in the queue.
	undercounted bool

	// Guarded by the feeder's lock.
	keys    keyCounts
	stats   localretry.Stats
	groups  map[core.Destination]*waitGroup
	claimed map[string]time.Time // when each unsettled entry was claimed, by its ID
	lookups lookups
	bytes   int64 // the total size of the claimed messages
	starved bool  // more entries were due than the subscription had room for
	pace    Pace
	probes  probeRate
	// followers limits how many entries a claim may include that are not the first of their key. It grows
	// with each success and shrinks with each failure, because a failure sends the key's later entries back
	// to the journal.
	followers int
	// ownedUntil is when the source may give the subscription's keys to another replica.
	ownedUntil time.Time
	disowned   bool // shutdown has dropped a write whose ownership was unconfirmed
	moving     bool
	moveEnded  time.Time
}

// Queue adds a subscription. It returns nil if f is nil. memory may be nil.
func (f *Feeder) Queue(at core.Destination, keepOrder, letterReservesKey bool, memory *budget.Budget) *Queue {
	if f == nil {
		return nil
	}
	f.queues[at] = &Queue{
		f: f, at: at, keepOrder: keepOrder, letterReservesKey: letterReservesKey, keys: newKeyCounts(),
		claimed: make(map[string]time.Time), groups: make(map[core.Destination]*waitGroup), memory: memory.Add(maxBytes, nil),
	}
	return f.queues[at]
}

// Add stores an entry. Entries are stored in the order of the calls. Add calls done once, on any
// goroutine, when the entry is durable or when shutdown has refused it. If canWait is set, the
// write waits briefly so that others can share its commit. check may be nil.
//
// If e.ClaimedID is set and the journal obliges, the entry goes back to the subscription before done is called.
func (q *Queue) Add(e localretry.Entry, canWait bool, check *OwnerCheck, done func(error)) {
	e.Endpoint, e.Subscription = q.at.Endpoint, q.at.Name
	e.Key = q.f.keyOr(e.Key)
	q.add(write{op: opAdd, entry: e, blocks: e.OrderKey, check: check, done: done, canWait: canWait})
}

// AddDeadLetter is like Add, for a dead letter that reserves an ordering key.
func (q *Queue) AddDeadLetter(l dlq.Letter, key string, check *OwnerCheck, done func(error)) {
	key, l.Key = stored.OrderKey(key), q.f.keyOr(l.Key)
	q.add(write{op: opDeadLetter, letter: &localretry.DeadLetter{Letter: l, HoldKey: key}, blocks: key, check: check, done: done})
}

// Remove deletes an entry whose delivery has already ended, unless another replica has claimed it. It reports
// whether this host has claimed the entry again. As after an operator's cancel, correctKeys frees its key.
func (q *Queue) Remove(id string) (claimed bool) {
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	q.f.enqueue(write{op: opRemove, queue: q, entry: localretry.Entry{ID: id}})
	_, claimed = q.claimed[id]
	return claimed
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
	w.joins = q.group(w.entry.Awaits)
	q.f.enqueue(w)
}

// Blocked reports whether the journal may have earlier messages with this ordering key. A new
// message with that key must then be stored behind them. l is the Lookup that Ask returned for
// the message.
func (q *Queue) Blocked(key string, l *Lookup) bool {
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	if l != nil {
		return !q.f.leased(l.lease) || q.lookups.blocked(l, stored.OrderKey(key))
	}
	return len(q.keys.buckets) > 0 && q.keys.has(stored.OrderKey(key))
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

// Retries is like Stats, for reports. Its Waiting leaves out delayed messages and the spool. Its NextDue is zero
// during a move between brokers, and afterwards no earlier than the end of that move.
func (q *Queue) Retries() localretry.Stats {
	if q == nil {
		return localretry.Stats{}
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	s := q.stats
	s.Waiting = max(s.Waiting-q.f.scheduled(&s)-Awaiting(&s, stored.Spool()), s.Held)
	s.NextDue = q.lateFrom()
	return s
}

// Works reports whether the journal's latest write succeeded. It is false if q is nil.
func (q *Queue) Works() bool {
	if q == nil {
		return false
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	return q.f.health.Err() == nil
}

// HeldBack reports whether due entries wait because of the memory budget. q may be nil.
func (q *Queue) HeldBack() bool { return q != nil && q.memory.HeldBack() }

// SetMoving notes whether a move keeps the entries from running. q may be nil.
func (q *Queue) SetMoving(on bool) {
	if q == nil {
		return
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	if q.moving && !on {
		q.moveEnded = time.Now()
	}
	q.moving = on
}

// lateFrom returns when the next entry should start, or zero if none should. The caller holds the lock.
func (q *Queue) lateFrom() time.Time {
	switch due := q.stats.NextDue; {
	case q.moving || due.IsZero():
		return time.Time{}
	case due.Before(q.moveEnded):
		return q.moveEnded
	default:
		return due
	}
}

// loadKeys rebuilds the key counts from the journal and the queued writes. It must not run
// during a commit, because it would miss the writes that are being committed.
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
	q.keys, q.undercounted = keys, false
	for _, w := range q.f.writer.Queued() {
		if w.queue == q {
			q.keys.add(w.blocks, 1)
			q.undercounted = q.undercounted || w.repeated
		}
	}
	return nil
}

// correctKeys reloads the key counts if they include keys that are no longer blocked. That
// happens when an operator cancels a retry or replays a dead letter. New messages of those keys
// would otherwise keep going through the journal, which is slower.
func (q *Queue) correctKeys(ctx context.Context) error {
	const restPerLoad = 20 // reloading takes at most about a twentieth of the feeder's time
	q.f.mu.Lock()
	stale := q.undercounted || len(q.keys.buckets) > q.stats.HeldKeys+len(q.f.writer.Queued())
	q.f.mu.Unlock()
	if !stale || time.Now().Before(q.nextCorrection) {
		return nil
	}
	start := time.Now()
	err := q.loadKeys(ctx)
	q.nextCorrection = time.Now().Add(restPerLoad * time.Since(start))
	return err
}
