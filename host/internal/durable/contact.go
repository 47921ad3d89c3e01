// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"time"

	"github.com/longshore-go/longshore/host/internal/shared"
)

const (
	// rejoinAfter is how long a replica must hold a lease before its contact counts as restored. It
	// exceeds one lease, so that a single lucky heartbeat causes no rebalance.
	rejoinAfter = 10 * time.Second
	// aloneFor is how long a replica that is cut off trusts that no other has started. A shorter
	// outage then costs a sole replica no rejoin.
	aloneFor = 25 * time.Second
)

// contact decides from the heartbeats whether a replica is cut off from its shared journal.
type contact struct {
	lost        bool
	lostAt      time.Time
	leasedSince time.Time // without a gap
}

func (c *contact) update(previous, current *shared.View) {
	if !previous.Lease.Valid() {
		c.leasedSince = time.Now()
	}
	switch {
	// One failure is not enough, because a heartbeat also times out if the process was frozen.
	case !current.Lease.Valid() && current.Err != nil && previous.Err != nil:
		if !c.lost {
			c.lost, c.lostAt = true, time.Now()
		}
	case current.Err == nil && time.Since(c.leasedSince) >= rejoinAfter:
		c.lost = false
	}
}
