// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/publish"
	"github.com/longshore-go/longshore/internal/fate"
)

// crowdedWait is how long a record may keep its claim without progress while there is no room to
// claim other records.
const crowdedWait = time.Second

// errCrowded is the reason for a record that was parked before it was sent.
var errCrowded = &core.Fault{Code: core.FaultUnavailable, Transient: true, Message: "not sent, because the destination is failing"}

// crowded is called when an endpoint has due records and no room to claim them. It gives up the claims
// of records that make no progress, so that records for other destinations can be claimed.
func (s *Scheduler) crowded(endpoint string) {
	s.pacer.releaseWaiting(endpoint)
	if window := s.o.PublishWindows(endpoint); window != nil {
		s.interruptFailing(window)
	}
}

// interruptFailing ends the tries for destinations that have failed for a whole publish timeout,
// which parks their records. A shorter failure may be a destination that is only slow.
func (s *Scheduler) interruptFailing(window *publish.Window) {
	if outage, _ := window.Outage(); outage { // no other destination would work either
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	timeout := s.o.PublishTimeout
	for r, t := range s.tasks {
		if t.Window != window || r.ID == "" || timeout-time.Until(t.Deadline) < crowdedWait {
			continue
		}
		if since := window.FailingSince(r.Out.Message.Name); !since.IsZero() && time.Since(since) >= timeout {
			s.mu.After(func() { t.Interrupt(fate.ResultTransient) })
		}
	}
}
