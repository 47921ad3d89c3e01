// SPDX-License-Identifier: Apache-2.0

package engine

import "time"

// RetriesDue is stream.Source.RetriesDue.
func (c *Consumer) RetriesDue() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.source.RetriesDue()
}

// DelaysFull is stream.Source.DelaysFull.
func (c *Consumer) DelaysFull() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.source.DelaysFull()
}
