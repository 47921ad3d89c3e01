// SPDX-License-Identifier: Apache-2.0

package publish

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

// maxExpected bounds the memory, since a retry may go to another consumer and never arrive.
const maxExpected = 16384

var fingerprintSeed = maphash.MakeSeed()

// Fingerprint is a hash that identifies a message.
type Fingerprint uint64

// FingerprintOf returns the fingerprint of a message's identity or payload.
func FingerprintOf(b []byte) Fingerprint { return Fingerprint(maphash.Bytes(fingerprintSeed, b)) }

// Expected is a multiset of the retries that a transport has yet to deliver. A plugin can report
// "caught up" while a requeue or a copy is still in flight, so a host that exits when its sources are
// done waits for these retries first. It is safe for concurrent use, and its zero value is empty.
type Expected struct {
	size atomic.Int64 // includes those beyond maxExpected, which are never removed

	mu     sync.Mutex
	counts map[Fingerprint]int
	due    time.Time
}

// Empty reports whether nothing is expected. It takes no lock.
func (s *Expected) Empty() bool { return s == nil || s.size.Load() == 0 }

// Add expects a message by the time due.
func (s *Expected) Add(k Fingerprint, due time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.size.Add(1) == 1 || due.After(s.due) {
		s.due = due
	}
	if s.counts == nil {
		s.counts = make(map[Fingerprint]int)
	}
	if len(s.counts) < maxExpected {
		s.counts[k]++
	}
}

// Remove stops expecting one message with the fingerprint, and reports whether there was one.
func (s *Expected) Remove(k Fingerprint) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch s.counts[k] {
	case 0:
		return false
	case 1:
		delete(s.counts, k)
	default:
		s.counts[k]--
	}
	s.size.Add(-1)
	return true
}

// Due returns when all expected messages should have arrived, or zero if there are none.
func (s *Expected) Due() time.Time {
	if s.Empty() {
		return time.Time{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.due
}
