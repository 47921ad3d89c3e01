// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Lookup asks a shared journal which of the ordering keys of new messages are blocked. A replica
// cannot track that in memory, because the broker can reassign a key to another replica.
type Lookup struct {
	queue *Queue
	round uint64
	asked time.Time       // when the first key was added
	keys  map[string]bool // true if the key is blocked
	lease shared.Lease    // the lease at the time of the lookup; zero if that failed, and all keys then count as blocked
	done  atomic.Bool
}

// Done reports whether the lookup has finished. It returns true for a nil Lookup.
func (l *Lookup) Done() bool { return l == nil || l.done.Load() }

// addBuckets limits the memory of lookups.added to 128 KB. A hash collision is harmless: a
// message is stored although it need not be.
const addBuckets = 1 << 14

// lookups tracks the Lookups of one queue. A lookup runs after the queued writes are committed,
// so its answer includes them. The answer misses entries that this host adds
// later, so noteAdd records their keys.
type lookups struct {
	open  *Lookup // collects keys until the feeder takes it
	round uint64  // the number of the open lookup
	seed  maphash.Seed
	added []uint64 // for each key hash, the round in which an entry was last added
}

func (s *lookups) noteAdd(key string) {
	if s.added == nil {
		s.seed, s.added = maphash.MakeSeed(), make([]uint64, addBuckets)
	}
	s.added[maphash.String(s.seed, key)%addBuckets] = s.round
}

func (s *lookups) blocked(l *Lookup, key string) bool {
	return l.keys[key] || s.added != nil && s.added[maphash.String(s.seed, key)%addBuckets] > l.round
}

// Ask adds a new message's ordering key to the next lookup, which runs after the queued writes are committed.
// It returns nil unless the journal is shared.
func (q *Queue) Ask(key string) *Lookup {
	if q == nil || q.f.shared == nil {
		return nil
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	s := &q.lookups
	if s.open == nil {
		s.open = &Lookup{queue: q, round: s.round, asked: time.Now(), keys: make(map[string]bool)}
		q.f.writer.WakeToRead()
	}
	s.open.keys[stored.OrderKey(key)] = false
	return s.open
}

// takeLookups returns the open lookups of all queues, and starts their next round. The caller
// holds the lock.
func (f *Feeder) takeLookups() (taken []*Lookup) {
	for _, q := range f.queues {
		if s := &q.lookups; s.open != nil {
			taken, s.open = append(taken, s.open), nil
			s.round++
		}
	}
	return taken
}

// lookUpAlone answers the open lookups between rounds. It returns false if queued writes must be
// committed first, or if a lookup failed.
func (f *Feeder) lookUpAlone(ctx context.Context) bool {
	f.mu.Lock()
	if len(f.writer.Queued()) > 0 {
		f.mu.Unlock()
		return false
	}
	taken := f.takeLookups()
	f.mu.Unlock()
	return f.lookUp(ctx, taken, nil) == nil
}

// lookUp answers the lookups. err is the result of the preceding commit. If that or one of the
// lookups fails, the remaining lookups fail too.
func (f *Feeder) lookUp(ctx context.Context, taken []*Lookup, err error) error {
	for _, l := range taken {
		var blocked []string
		lease := f.lease()
		if err == nil {
			blocked, err = f.shared.BlockedAmong(ctx, l.queue.at, slices.Collect(maps.Keys(l.keys)))
		}
		if err == nil {
			l.lease = lease
		}
		for _, key := range blocked {
			l.keys[key] = true
		}
		l.done.Store(true)
		l.queue.Target.Answered(time.Since(l.asked))
	}
	return err
}

// lease returns the replica's current lease, or zero if the journal is not shared.
func (f *Feeder) lease() shared.Lease {
	if f.shared == nil {
		return shared.Lease{}
	}
	return f.shared.View().Lease
}

// LeaseEnd returns a function that reports when the replica's lease ends. It returns nil unless the
// journal is shared.
func (q *Queue) LeaseEnd() func() time.Time {
	if q == nil || q.f.shared == nil {
		return nil
	}
	return func() time.Time { return q.f.lease().Until }
}

// leased reports whether claims and lookups that were made under an earlier lease are still
// valid.
func (f *Feeder) leased(earlier shared.Lease) bool { return time.Now().Before(f.leasedUntil(earlier)) }

// leasedUntil returns when the claims that were made under an earlier lease end, or zero if they
// were taken over.
func (f *Feeder) leasedUntil(earlier shared.Lease) time.Time {
	if current := f.lease(); current.Owner == earlier.Owner {
		return current.Until
	}
	return time.Time{}
}

// keyOr returns key, or generates one if key is empty and the journal is shared. See
// shared.NewKeys for the reason.
func (f *Feeder) keyOr(key string) string {
	if key == "" && f.newKey != nil {
		return f.newKey()
	}
	return key
}
