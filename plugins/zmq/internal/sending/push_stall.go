// SPDX-License-Identifier: Apache-2.0

package sending

import (
	"sync"
	"time"
)

// reassignAfter is how long a peer may accept no bytes before its queued messages go to
// other peers. Otherwise its unconfirmed messages would fill the host's publish window
// of 1024 messages and 8 MiB, and block all publishing.
const reassignAfter = time.Second

// stallTimer schedules the check for peers that have stopped reading. It runs while
// messages are queued and there are at least two peers. The owner's mutex guards all
// fields except check.
type stallTimer struct {
	after     time.Duration
	check     func()
	timer     *time.Timer
	stopped   bool
	callbacks sync.WaitGroup // lets Close wait for a running timer callback
}

// arm schedules one check if there are at least two peers.
func (s *stallTimer) arm(peers int) {
	if s.timer != nil || s.stopped || peers < 2 {
		return
	}
	s.callbacks.Add(1)
	s.timer = time.AfterFunc(s.after/2, func() {
		defer s.callbacks.Done()
		s.check()
	})
}

// disarm stops the timer permanently.
func (s *stallTimer) disarm() {
	s.stopped = true
	if s.timer != nil && s.timer.Stop() {
		s.callbacks.Done()
	}
	s.timer = nil
}

// reassignStalled moves queued messages from peers that have stopped reading to other
// peers.
func (p *Push) reassignStalled() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stall.timer = nil
	now, busy := time.Now(), false
	for _, m := range p.members {
		n, _ := m.peer.Out.Depth()
		busy = busy || n > 0
		if w := m.peer.Out.Written(); n == 0 || w != m.written || m.writtenAt.IsZero() {
			m.written, m.writtenAt = w, now
			continue
		}
		if now.Sub(m.writtenAt) >= p.stall.after && p.otherHasRoom(m) {
			p.backlog.pushFront(m.peer.Out.TakeBack())
			left, _ := m.peer.Out.Depth()
			m.full = left > 0 // clear the flag if the queue is now empty, since no completed write would clear it
		}
	}
	p.flush()
	if busy {
		p.stall.arm(len(p.members))
	}
}

// otherHasRoom reports whether any peer except m has room. p.mu must be held.
func (p *Push) otherHasRoom(m *member) bool {
	for _, other := range p.members {
		if other != m && !other.full && other.peer.Out.HasRoom() {
			return true
		}
	}
	return false
}
