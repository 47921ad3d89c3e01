// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/longshore-go/longshore/host/internal/shared"
)

// Lookup asks a shared journal which ordering keys of some new messages are held. No replica can
// know that by itself, because a key can move between them.
type Lookup struct {
	queue *Queue
	round uint64
	keys  map[string]bool // whether each is held
	lease shared.Lease    // zero if the lookup failed, which holds all keys
	done  atomic.Bool
}

// Done reports whether the answer is in. It is true for a nil Lookup.
func (l *Lookup) Done() bool { return l == nil || l.done.Load() }

// addBuckets bounds a lookups at 128 KB. Keys that share a bucket can only send a message
// through the journal needlessly.
const addBuckets = 1 << 14

// lookups is a queue's state for its Lookups. A lookup runs after the queued writes have
// committed, so it misses only those that this host adds later.
type lookups struct {
	open  *Lookup // collects keys until the feeder takes it
	round uint64  // of open
	seed  maphash.Seed
	added []uint64 // the round of the latest add, by the hash of its key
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

// Ask adds a new message's ordering key to the next lookup. It returns nil unless the journal is shared.
func (q *Queue) Ask(key string) *Lookup {
	if q == nil || q.f.shared == nil {
		return nil
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	s := &q.lookups
	if s.open == nil {
		s.open = &Lookup{queue: q, round: s.round, keys: make(map[string]bool)}
		q.f.writer.WakeToRead()
	}
	s.open.keys[orderKey(key)] = false
	return s.open
}

// takeLookups needs the lock.
func (f *Feeder) takeLookups() (taken []*Lookup) {
	for _, q := range f.queues {
		if s := &q.lookups; s.open != nil {
			taken, s.open = append(taken, s.open), nil
			s.round++
		}
	}
	return taken
}

// lookUpAlone answers the lookups and returns true, unless a whole round is needed.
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

// lookUp answers lookups. After an error, also an earlier one, the rest fail.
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
		l.queue.Target.Answered()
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

// leased reports whether what was learned under an earlier lease still holds.
func (f *Feeder) leased(earlier shared.Lease) bool { return f.lease().Covers(earlier) }

// keyOr returns key, or a new one if it is empty and the journal is shared.
func (f *Feeder) keyOr(key string) string {
	if key == "" && f.newKey != nil {
		return f.newKey()
	}
	return key
}
