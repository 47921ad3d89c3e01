// SPDX-License-Identifier: Apache-2.0

// Package expected remembers the retries that a transport has yet to deliver. A plugin's
// "caught up" can cross a requeue or a copy on the way, so a host that exits once its sources
// are done waits for these first.
package expected

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

// maxKeys bounds the memory, since a retry may go to another consumer and never arrive.
const maxKeys = 16384

var seed = maphash.MakeSeed()

// Key stands for a message.
type Key uint64

// KeyOf returns the key of a message's identity or payload.
func KeyOf(b []byte) Key { return Key(maphash.Bytes(seed, b)) }

// Set is a multiset of expected messages. It is safe for concurrent use, and its zero value is
// empty.
type Set struct {
	size atomic.Int64 // includes those beyond maxKeys, which are never removed

	mu     sync.Mutex
	counts map[Key]int
	due    time.Time
}

// Empty reports whether nothing is expected. It takes no lock.
func (s *Set) Empty() bool { return s == nil || s.size.Load() == 0 }

// Add expects a message by the time due.
func (s *Set) Add(k Key, due time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.size.Add(1) == 1 || due.After(s.due) {
		s.due = due
	}
	if s.counts == nil {
		s.counts = make(map[Key]int)
	}
	if len(s.counts) < maxKeys {
		s.counts[k]++
	}
}

// Remove stops expecting one message with the key, if there is one.
func (s *Set) Remove(k Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.counts[k] {
	case 0:
		return
	case 1:
		delete(s.counts, k)
	default:
		s.counts[k]--
	}
	s.size.Add(-1)
}

// Due returns when all expected messages should have arrived, or zero if there are none.
func (s *Set) Due() time.Time {
	if s.Empty() {
		return time.Time{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.due
}
