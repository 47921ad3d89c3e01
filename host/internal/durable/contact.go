// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"time"

	"github.com/longshore-go/longshore/host/internal/shared"
)

// rejoinAfter is how long a replica must hold a lease before its contact counts as restored. It
// exceeds one lease, so that a single lucky heartbeat causes no rebalance.
const rejoinAfter = 10 * time.Second

// contact decides from the heartbeats whether a replica is cut off from its shared journal.
type contact struct {
	lost        bool
	leasedSince time.Time // without a gap
}

func (c *contact) update(previous, current *shared.View) {
	if !previous.Lease.Valid() {
		c.leasedSince = time.Now()
	}
	switch {
	// One failure is not enough, because a heartbeat also times out if the process was frozen.
	case !current.Lease.Valid() && current.Err != nil && previous.Err != nil:
		c.lost = true
	case current.Err == nil && time.Since(c.leasedSince) >= rejoinAfter:
		c.lost = false
	}
}
