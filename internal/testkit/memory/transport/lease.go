// SPDX-License-Identifier: Apache-2.0

package transport

import (
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/memory/wire"
)

// renewalsPerLease is how often a queued delivery is extended within its ack timeout.
const renewalsPerLease = 4

// scheduleRenewal schedules a lease renewal if any deliveries are queued. The caller holds s.mu.
func (s *subscription) scheduleRenewal() {
	if s.renewing || s.closed || len(s.queue) == 0 {
		return
	}
	var shortest time.Duration
	for i := range s.profiles {
		if p := &s.profiles[i]; p.Extend && (shortest == 0 || p.MaxHold < shortest) {
			shortest = p.MaxHold
		}
	}
	if shortest > 0 {
		s.renewing = true
		time.AfterFunc(max(shortest/renewalsPerLease, time.Millisecond), s.renew)
	}
}

// renew extends the leases of the deliveries for which the host has no room yet, as during a pause.
// The host assumes that a lease starts when it receives the message.
func (s *subscription) renew() {
	s.mu.Lock()
	var extensions []wire.Item
	for _, d := range s.queue {
		if p := &s.profiles[d.hostDelivery.Profile]; p.Extend {
			extensions = append(extensions, wire.Item{ID: d.id, Kind: uint8(core.VerdictExtend), Dur: p.MaxHold - 1}) // an extension must be shorter than MaxHold
		}
	}
	s.renewing = false
	s.scheduleRenewal()
	s.mu.Unlock()
	if len(extensions) > 0 {
		// This fails only after a disconnect, which empties the queue.
		_ = s.link.callAsync(&wire.Frame{Kind: wire.Settle, Sub: s.id, Items: extensions}, func(*wire.Frame) {})
	}
}
