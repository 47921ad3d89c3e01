// SPDX-License-Identifier: Apache-2.0

package sqs

import "sync"

// minRedriven is at least how many messages redrivenCounts remembers.
const minRedriven = 1 << 16

// redrivenCounts corrects the receive count of messages that SQS has moved to a dead-letter queue. It
// includes their receives in the first queue, whose number SQS does not tell. Their attempts therefore
// start when this session first sees them.
type redrivenCounts struct {
	mu            sync.Mutex
	recent, older map[string]uint32 // the receives before that, by message ID
}

func (c *redrivenCounts) attempt(id string, receives uint32) uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, known := c.recent[id]
	if !known {
		before, known = c.older[id]
	}
	if !known || before >= receives {
		before = receives - 1
	}
	if c.recent == nil || len(c.recent) == minRedriven {
		c.recent, c.older = make(map[string]uint32), c.recent
	}
	c.recent[id] = before
	return receives - before
}
