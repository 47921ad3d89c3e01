// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// handover is a handover that the plugin has announced.
type handover struct {
	at         time.Time
	timeout    time.Duration
	deliveries []*Delivery // the unsettled deliveries of the handover's scopes, in id order
}

// handleHandover records a handover. The caller holds s.mu.
func (s *Sub) handleHandover(m *transportpb.Handover) {
	h := &handover{at: time.Now(), timeout: time.Duration(m.GetTimeout())}
	for _, d := range s.received {
		if !d.hasVerdict && !d.void && slices.Contains(m.GetScopes(), d.Scope) {
			h.deliveries = append(h.deliveries, d)
		}
	}
	s.handovers = append(s.handovers, h)
}

// checkNotHandedOver checks that no handover of d's scope is in progress. The caller
// holds s.mu.
func (s *Sub) checkNotHandedOver(d *Delivery) {
	waits := func(earlier *Delivery) bool { return earlier.Scope == d.Scope && !earlier.hasVerdict && !earlier.void }
	for _, h := range s.handovers {
		if slices.ContainsFunc(h.deliveries, waits) {
			s.t.failf(fixHandover, "got a delivery from scope %q during its handover", d.Scope)
		}
	}
}

// handleOwnership checks and records an answer to ConfirmOwnership. The caller holds s.mu.
func (s *Sub) handleOwnership(m *transportpb.Ownership) {
	if len(s.ownerships) == s.ownershipRequests {
		s.t.failf(fixOwnership, "got an ownership message that the host did not ask for")
		return
	}
	switch validFor := time.Duration(m.GetValidFor()); {
	case m.GetFault() == nil && validFor <= 0:
		s.t.failf(fixOwnership, "got an ownership message with valid_for %v and no fault", validFor)
	case m.GetFault() != nil && validFor != 0:
		s.t.failf(fixOwnership, "got an ownership message with both valid_for %v and a fault", validFor)
	}
	s.ownerships = append(s.ownerships, m)
}

// ConfirmOwnership asks the plugin to confirm ownership, and returns its answer. A
// timeout ends the case.
func (s *Sub) ConfirmOwnership() *transportpb.Ownership {
	s.mu.Lock()
	n := s.ownershipRequests
	s.ownershipRequests++
	s.mu.Unlock()
	s.sendRequest(&frame.SubscribeRequest{ConfirmOwnership: true})
	var answer *transportpb.Ownership
	s.waitFor(func() bool {
		if len(s.ownerships) > n {
			answer = s.ownerships[n]
		}
		return answer != nil || s.streamDone
	})
	if answer == nil {
		s.t.abortf(fixOwnership, "the plugin did not answer confirm_ownership within %v%s", s.t.Subject.Wait, s.stateSuffix())
	}
	return answer
}
