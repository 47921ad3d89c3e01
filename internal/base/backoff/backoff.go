// SPDX-License-Identifier: Apache-2.0

// Package backoff computes exponential retry delays, and waits for them.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sequence yields the delays of one retry loop. It is not safe for concurrent use.
type Sequence struct {
	First, Limit time.Duration // the first and the longest delay
	Jitter       float64       // largest fraction of a delay that is randomly subtracted
	Stable       time.Duration // uptime after which [Sequence.ResetIfStable] resets

	attempts int
}

// Next returns the delay before the next attempt.
func (s *Sequence) Next() time.Duration {
	d := Delay(s.First, s.Limit, s.attempts)
	s.attempts++
	return Jitter(d, s.Jitter)
}

// Reset restarts the sequence at First.
func (s *Sequence) Reset() { s.attempts = 0 }

// ResetIfStable resets the sequence if a connection stayed up for at least Stable. A
// shorter connection does not reset it, so delays keep growing while a server accepts
// connections and then drops them.
func (s *Sequence) ResetIfStable(uptime time.Duration) {
	if uptime >= s.Stable {
		s.Reset()
	}
}

// Delay returns first doubled n times, but at most limit. It never overflows.
// Negative arguments count as zero.
func Delay(first, limit time.Duration, n int) time.Duration {
	first, limit, n = max(first, 0), max(limit, 0), max(n, 0)
	if first > limit>>n {
		return limit
	}
	return first << n
}

// MaxByAge is the longest delay that [ByAge] returns.
const MaxByAge = 5 * time.Minute

// ByAge returns the delay after a try of something that had been failing for the given time. The
// delay doubles with each try, without a count of the tries.
func ByAge(failing time.Duration) time.Duration { return min(max(failing, 0), MaxByAge) }

// Jitter shortens d by a random amount of at most fraction*d, so that clients that
// failed together do not retry together. fraction is between 0 and 1. A positive d
// stays positive.
func Jitter(d time.Duration, fraction float64) time.Duration {
	if d <= 0 || fraction <= 0 {
		return d
	}
	cut := time.Duration(min(fraction, 1) * rand.Float64() * float64(d))
	return d - min(cut, d-1)
}

// Sleep waits for d, or until ctx ends. It reports false if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
