// SPDX-License-Identifier: Apache-2.0

package postgres

import "sync/atomic"

// minCovered is how many claims in a row must find only notified messages before a reader relies on notifications.
const minCovered = 16

// coverage tracks whether a reader gets a notification for each of its messages.
//
// Many messages have none: retries, delayed messages, the next message of a key, those of concurrent publishers,
// and all of them behind a pooler or while the listener's connection is dead. Counting detects all these cases.
type coverage struct {
	recent  atomic.Int64 // notifications since the latest claim began; only this field is shared with other goroutines
	earlier int64        // notifications between the starts of the last two claims
	streak  int          // claims in a row that found only notified messages
}

func (c *coverage) notify() { c.recent.Add(1) }

func (c *coverage) beginClaim() { c.earlier = c.recent.Swap(0) }

// endClaim records how many messages a claim found. A notification that arrived during the claim counts for
// both this claim and the next, because either may find its message.
func (c *coverage) endClaim(found int) {
	switch {
	case int64(found) > c.earlier+c.recent.Load():
		c.streak = 0
	case found > 0:
		c.streak = min(c.streak+1, minCovered)
	}
}

// isComplete reports whether all recent messages had a notification.
func (c *coverage) isComplete() bool { return c.streak == minCovered }
