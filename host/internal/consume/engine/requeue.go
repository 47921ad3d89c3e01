// SPDX-License-Identifier: Apache-2.0

package engine

import "time"

// RetriesDue calls stream.Source.RetriesDue under the lock.
func (c *Consumer) RetriesDue() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.source.RetriesDue()
}

// DelaysFull calls stream.Source.DelaysFull under the lock.
func (c *Consumer) DelaysFull() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.source.DelaysFull()
}
