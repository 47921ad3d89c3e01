// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"errors"
	"time"
)

// errStalledMidMessage is the cause for closing a subscriber whose stalled write holds
// memory that others need.
var errStalledMidMessage = errors.New("the subscriber stalled mid-message and send_total_bytes is reached")

// makeRoom tries to free enough of Config.TotalBytes for a message of the given size, and reports whether it
// succeeded. It drops the queued messages of the subscribers that are furthest behind. Messages that are
// being written cannot be dropped, so as a last resort it closes a subscriber that has stalled in a write.
// p.mu must be held.
func (p *Pub) makeRoom(size int) bool {
	for p.exceedsTotal(size) {
		s := p.furthestBehind(false, func(*subscriber) bool { return true })
		if s == nil {
			break
		}
		p.losses.recordDrop(s, s.peer.Out.DropShared(), msgTotalFull)
	}
	if !p.exceedsTotal(size) {
		return true
	}
	now := time.Now()
	if s := p.furthestBehind(true, func(s *subscriber) bool {
		return s.updateStuckTime(now, p.pacing.stallTimeout/2) >= p.pacing.stallTimeout
	}); s != nil {
		s.peer.Close(errStalledMidMessage)
	}
	return false
}

// exceedsTotal reports whether adding a message of the given size would exceed Config.TotalBytes. A
// single message of any size is allowed.
func (p *Pub) exceedsTotal(size int) bool {
	used := p.config.Memory.Used()
	return used > 0 && used+int64(size) > p.config.TotalBytes
}

// furthestBehind returns the eligible subscriber with the oldest queued message, or
// nil. If inFlight is true, it compares the messages that are being written. Otherwise
// it compares those that are still waiting. p.mu must be held.
func (p *Pub) furthestBehind(inFlight bool, eligible func(*subscriber) bool) *subscriber {
	var found *subscriber
	oldest := 0
	for _, s := range p.subscribers {
		i, ok := s.peer.Out.OldestShared(inFlight)
		if ok && (found == nil || i < oldest) && s.peer.Cause() == nil && eligible(s) {
			found, oldest = s, i
		}
	}
	return found
}

func (s *subscriber) hasQueued() bool {
	n, _ := s.peer.Out.Depth()
	return n > 0
}

// updateStuckTime returns how long the subscriber has made no progress. Each call adds at most maxStep to
// that time, because this process may have been paused since the previous call.
func (s *subscriber) updateStuckTime(now time.Time, maxStep time.Duration) time.Duration {
	h := &s.memoryStall
	h.stuckFor += min(now.Sub(h.checkedAt), maxStep)
	if progress := s.peer.Out.Progress(); progress != h.progress || h.checkedAt.IsZero() {
		h.progress, h.stuckFor = progress, 0
	}
	h.checkedAt = now
	return h.stuckFor
}
