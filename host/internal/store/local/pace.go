// SPDX-License-Identifier: Apache-2.0

package local

import "time"

// ReadAhead is how much work, in handler time, is read from the journal before the workers need it. It
// keeps them busy during a commit.
const ReadAhead = 100 * time.Millisecond

// Pace estimates how many messages the handlers finish in ReadAhead. The zero value is ready to use.
// It is not safe for concurrent use.
type Pace struct {
	since             time.Time
	current, previous int
}

// Add counts a finished message.
func (p *Pace) Add(now time.Time) {
	p.advance(now)
	p.current++
}

// Get returns the estimate, which is at most 1,024.
func (p *Pace) Get(now time.Time) int {
	p.advance(now)
	return min(max(p.current, p.previous), maxClaimed/2)
}

func (p *Pace) advance(now time.Time) {
	if elapsed := now.Sub(p.since); elapsed >= ReadAhead {
		*p = Pace{since: now, previous: int(float64(p.current) * float64(ReadAhead) / float64(elapsed))}
	}
}
