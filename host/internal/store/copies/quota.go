// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	defaultMessages = 100_000
	defaultBytes    = 256 << 20

	// These constants estimate the memory used in addition to the message's own bytes.
	recordBytes = 448
	headerBytes = 48
	taskBytes   = 1 << 10

	// minTasks is how many records may be published at a time even when the quota is used up.
	minTasks = 256

	fullLogInterval = time.Minute
	addJournal      = "add a journal (journal.Open and WithJournal, or journal: {path: FILE})"
)

// Full is the blockage of a subscription whose retries find no room in memory.
var Full = stall.Blockage{
	Reason: "too many retries are waiting in memory, so further failed messages stay unacked, which can stall consumption",
	Fix:    addJournal + ", or raise the waiting limits",
}

type usage struct {
	messages int
	bytes    int64
}

func (u *usage) add(messages int, size int64) {
	u.messages += messages
	u.bytes += size
}

func (u usage) below(limit usage) bool { return u.messages < limit.messages && u.bytes < limit.bytes }

// quota bounds the memory of waiting records.
type quota struct{ limit, used usage }

// admits reports whether the subscription o may add a record. If the quota is shared, one subscription may use
// only three quarters of it.
func (q *quota) admits(o *Sender, shared bool) bool {
	share := usage{q.limit.messages - q.limit.messages/4, q.limit.bytes - q.limit.bytes/4}
	return q.used.below(q.limit) && (!shared || o.used.below(share))
}

func (q *quota) admitsTask(running int) bool {
	return running < minTasks || q.used.bytes+int64(running+1)*taskBytes <= q.limit.bytes
}

func (q *quota) add(o *Sender, messages int, size int64) {
	q.used.add(messages, size)
	o.used.add(messages, size)
}

// Size estimates the memory of a record that holds m, plus the given extra bytes. It adds
// an eighth for the allocator's rounding.
func Size(m *core.Message, extra int) int64 {
	n := frame.Weight(m) + (len(m.Headers)+1)*headerBytes + extra
	return recordBytes + int64(n+n/8)
}

// Reserve takes room for one record, so that a plan knows before it acks whether the
// retry can wait in memory. Pass the same size to Schedule or Unreserve.
func (s *Scheduler) Reserve(o *Sender, size int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.quota.admits(o, len(s.senders) > 1) {
		if time.Since(o.refused) >= fullLogInterval {
			o.refused = time.Now()
			s.mu.After(func() {
				lograte.Log(o.Log, slog.LevelWarn, fate.LogFull, Full.Reason, "fix", Full.Fix)
			})
		}
		return false
	}
	s.quota.add(o, 1, size)
	return true
}

// Unreserve returns the room that Reserve took.
func (s *Scheduler) Unreserve(o *Sender, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.quota.add(o, -1, -size)
}

// Bytes returns how much of the quota is in use.
func (s *Scheduler) Bytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.quota.used.bytes
}

// Full reports whether a subscription has been refused room and still has none.
func (s *Scheduler) Full(o *Sender) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !o.refused.IsZero() && !s.quota.admits(o, len(s.senders) > 1)
}
