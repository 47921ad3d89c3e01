// SPDX-License-Identifier: Apache-2.0

package sqs

import "sync"

// minRedriven is the minimum number of messages that redrivenCounts remembers.
const minRedriven = 1 << 16

// redrivenCounts corrects the receive count of messages that SQS has moved to a dead-letter queue. That
// count includes an unknown number of receives in the original queue. Attempts are therefore counted from
// when this session first sees a message.
type redrivenCounts struct {
	mu            sync.Mutex
	recent, older map[string]uint32 // each message's receive count before this session first saw it, by message ID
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
