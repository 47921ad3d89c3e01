// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"errors"
	"time"
)

// errHolds is why a subscriber is closed that has stopped within a message.
var errHolds = errors.New("the subscriber stalled mid-message and send_total_bytes is reached")

// fit makes room for size bytes more within what may wait for all subscribers
// together, and reports whether there is: those that are the furthest behind lose
// what waits for them; p.mu is held. What they are being written cannot be taken
// back: who has stopped within it is closed.
func (p *Pub) fit(size int) bool {
	for p.over(size) {
		s := p.furthest(false, func(*subscriber) bool { return true })
		if s == nil {
			break
		}
		p.losses.drop(s, s.peer.Out.Shed(), lossMemory)
	}
	if !p.over(size) {
		return true
	}
	now := time.Now()
	if s := p.furthest(true, func(s *subscriber) bool { return s.stuck(now, p.clock.still/2) >= p.clock.still }); s != nil {
		s.peer.Close(errHolds)
	}
	return false
}

// over reports whether size bytes more are too many. One message is not.
func (p *Pub) over(size int) bool {
	held := p.config.Memory.Held()
	return held > 0 && held+int64(size) > p.config.Most
}

// furthest returns the subscriber whose oldest message is the oldest of all, of
// those that its queue's writer has in work or of the others; nil where there is
// none; p.mu is held.
func (p *Pub) furthest(inWork bool, which func(*subscriber) bool) *subscriber {
	var found *subscriber
	oldest := 0
	for _, s := range p.subscribers {
		i, ok := s.peer.Out.Oldest(inWork)
		if ok && (found == nil || i < oldest) && s.peer.Cause() == nil && which(s) {
			found, oldest = s, i
		}
	}
	return found
}

// waits reports whether a subscriber's queue is not empty.
func (s *subscriber) waits() bool {
	n, _ := s.peer.Out.Depth()
	return n > 0
}

// stuck returns how long a subscriber has made no progress. The time between two
// calls counts up to step only, because this process may have been paused.
func (s *subscriber) stuck(now time.Time, step time.Duration) time.Duration {
	h := &s.held
	h.stuck += min(now.Sub(h.asked), step)
	if progress := s.peer.Out.Progress(); progress != h.progress || h.asked.IsZero() {
		h.progress, h.stuck = progress, 0
	}
	h.asked = now
	return h.stuck
}
