// SPDX-License-Identifier: Apache-2.0

package settlement

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/internal/fate"
)

const (
	// congestionLasts is how long a destination counts as congested after the last check that found it so.
	congestionLasts = time.Second
	// If the window is full and a receipt takes slowReceipt or longer, the destination counts as the bottleneck.
	// Storing publishes in the journal would hardly help with a faster one.
	slowReceipt = 50 * time.Millisecond
)

// congestion finds the destinations that work, but are too slow for a source that drops messages when it is
// full. New publishes to them go straight to the journal, after the earlier ones.
type congestion struct {
	fullSince time.Time // when the source ran out of credit, if every check since has found it so
	latest    atomic.Pointer[congested]
}

// congested is the result of one check.
type congested struct {
	until time.Time
	since map[core.Destination]time.Time // when each destination began to delay the source
}

// current returns the congested destinations, with when each began to delay the source. It needs no lock.
func (c *congestion) current() map[core.Destination]time.Time {
	if found := c.latest.Load(); found != nil && time.Now().Before(found.until) {
		return found.since
	}
	return nil
}

// update finds the congested destinations among the publishes that await receipts. The lock is held.
func (c *congestion) update(e *Executor) {
	if !e.o.DropsOverflow || !e.rules.Journal {
		return
	}
	now, full := time.Now(), false
	found := make(map[core.Destination]time.Time)
	for _, s := range e.active {
		d, ok := s.waiter.current.(*sends)
		if !ok || !d.queued.Load() {
			continue
		}
		since := d.began
		if s.fromPlugin() && s.OwnsKey { // the message may also have waited for earlier messages of its key
			since = s.Delivery.Received
		}
		// With a small window, most of the queue is in the source, where the host cannot see its age.
		if s.fromPlugin() && now.Sub(since) >= slowReceipt && e.Source.Full(0) {
			since, full = clock.Earliest(since, c.fullSince), true
		}
		if now.Sub(since) < fate.OverflowPatience {
			continue
		}
		if o := d.outage(); o.blame == fate.BlameDependency {
			o.to.Name = strings.Clone(o.to.Name) // cloned, because its buffer is reused
			found[o.to] = since
		}
	}
	if full {
		c.fullSince = clock.Earliest(c.fullSince, now)
	} else {
		c.fullSince = time.Time{}
	}
	if len(found) > 0 {
		c.latest.Store(&congested{now.Add(congestionLasts), found})
	}
}
