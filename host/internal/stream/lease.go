// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/clock"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// minLease is the shortest MaxHold that is worth extending.
	minLease = 10 * time.Millisecond
	// maxExtensions bounds the unanswered extensions of one delivery.
	maxExtensions = 3
	// earlyShare lets leases that are due within a sixteenth of their length join a batch.
	earlyShare = 16
)

// leases is the one timer that extends the leases of all of a source's items, each
// when half of it has passed.
type leases struct {
	alarm       clock.Alarm
	next        time.Time // zero if the alarm is not set
	watchedOnly bool
}

// extends reports whether the host keeps extending the leases of such deliveries.
func extends(c *core.Capabilities) bool { return c.Extend && c.MaxHold >= minLease }

// AckTimeout returns how long such a delivery can stay unacked, or 0 if there is no limit that the
// host does not extend.
func AckTimeout(c *core.Capabilities) time.Duration {
	if extends(c) {
		return 0
	}
	return c.MaxHold
}

// extension stays below MaxHold, which is an exclusive limit.
func extension(c *core.Capabilities) time.Duration { return c.MaxHold - c.MaxHold/10 }

// ExpireUnwatched stops extending the leases of items without a Watcher, so that a
// cancelled handler cannot keep its message.
func (s *Source) ExpireUnwatched() { s.leases.watchedOnly = true }

// extendBy makes extendLeases run no later than at.
func (s *Source) extendBy(at time.Time) {
	if s.leases.next.IsZero() || at.Before(s.leases.next) {
		s.leases.next = at
		s.o.Clock.Set(&s.leases.alarm, at)
	}
}

func (s *Source) extendLeases() {
	s.o.Lock.Lock()
	defer s.o.Lock.Unlock()
	s.leases.next = time.Time{}
	c, now := s.conn, time.Now()
	if c == nil || c.state != connOpen {
		return
	}
	for i := c.window.first; i != nil; i = i.next {
		if i.extendAt == 0 || !i.credited || s.leases.watchedOnly && i.Watcher == nil {
			continue
		}
		if by, age := extension(i.Caps), now.Sub(i.Received); i.extendAt-age <= by/earlyShare {
			i.extendAt = age + by/2
			if i.extensions < maxExtensions && i.Void() == core.VoidLive {
				i.extensions++
				c.answers.awaited[i.ID] = i
				i.Settle(frame.VerdictRun{Kind: core.VerdictExtend, Hold: by, WantResult: true})
			}
		}
		s.extendBy(i.Received.Add(i.extendAt))
	}
}
