// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

const (
	// rejoinAfter is how long a replica must hold its lease again before it takes work back from the others. It
	// is longer than one lease, so that a single successful heartbeat causes no rebalance.
	rejoinAfter = 10 * time.Second
	// takenOverWithin is how long a working replica takes to notice that another's heartbeats have stopped, and
	// to take over its work.
	takenOverWithin = 11500 * time.Millisecond
	// recentlySeen is the longest time between the heartbeats of a working replica.
	recentlySeen = 5 * time.Second
	// aloneFor is how long a replica that is cut off assumes that no other replica has started. A single
	// replica thus keeps its subscriptions through a shorter outage.
	aloneFor = 25 * time.Second
)

// contact decides from the heartbeats whether a replica is cut off from its shared journal.
type contact struct {
	lost        bool
	lostAt      time.Time
	leasedSince time.Time // the start of the current unbroken lease
}

func (c *contact) update(previous, current *shared.View) {
	if !previous.Lease.Valid() {
		c.leasedSince = time.Now()
	}
	switch {
	// Wait for two failed heartbeats, because a single one can time out when the process was frozen.
	case !current.Lease.Valid() && current.Err != nil && previous.Err != nil:
		if !c.lost {
			c.lost, c.lostAt = true, time.Now()
		}
	case current.Err != nil, !c.lost:
	case time.Since(c.leasedSince) >= rejoinAfter, previous.Err != nil && nobodyKeptWorking(previous, current):
		c.lost = false
	}
}

// nobodyKeptWorking reports whether the journal was down for all replicas, not only for this one. current is
// the first successful heartbeat after the outage, and previous.At is the time of the last one before it.
func nobodyKeptWorking(previous, current *shared.View) bool {
	self := current.Lease.Owner
	if self != previous.Lease.Owner || previous.At.IsZero() {
		return false
	}
	isWorking := func(r shared.Replica) bool { return r.ID != self && time.Since(r.Seen) < recentlySeen }
	return time.Since(previous.At) > takenOverWithin || !slices.ContainsFunc(current.Replicas, isWorking)
}
