// SPDX-License-Identifier: Apache-2.0

package process

import (
	"sync"
	"time"
)

// limiter is a token bucket that allows a burst and then one event per second. It
// counts the events that it drops.
type limiter struct {
	mu         sync.Mutex
	burst      int
	tokens     int
	refilledAt time.Time
	dropped    int
}

func newLimiter(burst int, now time.Time) *limiter {
	return &limiter{burst: burst, tokens: burst, refilledAt: now}
}

// allow reports whether an event may pass. If so, it also returns how many were dropped
// since the last one passed.
func (l *limiter) allow(now time.Time) (ok bool, dropped int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := int(now.Sub(l.refilledAt) / time.Second); n > 0 {
		l.tokens = min(l.burst, l.tokens+n)
		l.refilledAt = l.refilledAt.Add(time.Duration(n) * time.Second)
	}
	if l.tokens == 0 {
		l.dropped++
		return false, 0
	}
	l.tokens--
	dropped, l.dropped = l.dropped, 0
	return true, dropped
}

func (l *limiter) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tokens = l.burst
}
