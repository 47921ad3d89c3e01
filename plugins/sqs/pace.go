// SPDX-License-Identifier: Apache-2.0

package sqs

import (
	"sync"
	"time"
)

// pace measures how fast a subscription finishes messages. A fast subscription asks for a full batch in each
// poll. A slow one fetches only the messages that it can start, and leaves the rest to other replicas.
type pace struct {
	mu       sync.Mutex
	finished [maxEntries]time.Time // a ring buffer of the times at which the latest messages finished
	next     int
}

func (p *pace) add() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.finished[p.next] = time.Now()
	p.next = (p.next + 1) % len(p.finished)
}

// lastSecond returns how many messages were finished in the last second, up to maxEntries.
func (p *pace) lastSecond() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range p.finished {
		if time.Since(at) < time.Second {
			n++
		}
	}
	return n
}
