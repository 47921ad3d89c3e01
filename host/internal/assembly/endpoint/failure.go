// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"fmt"

	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Failure describes a permanent failure. It converts to host.EndpointError.
type Failure struct {
	Endpoint     string
	Subscription string // empty if the whole endpoint failed
	Received     uint64
	Unsettled    uint64 // deliveries of the last generation that were not settled
	Position     string
	Err          error
}

// add adds a subscription's counts.
func (f *Failure) add(sub *Subscription) {
	c := sub.o.Consumer.Counters()
	f.Received += c.Received
	f.Unsettled += c.InWork + c.Stale - sub.staleBefore.Load()
	if p := sub.o.Consumer.State().Position; p != "" {
		f.Position = errtext.Printable(p)
	}
}

// OpenError reports that a subscription could not be opened.
type OpenError struct {
	Registration *transportpb.Registration
	Err          error
}

func (e *OpenError) Error() string {
	return fmt.Sprintf("open subscription %s: %v", e.Registration.GetName(), e.Err)
}

func (e *OpenError) Unwrap() error { return e.Err }

// ProtocolError reports a response that no correct plugin sends.
type ProtocolError struct{ Detail string }

func (e *ProtocolError) Error() string { return "the plugin violated the protocol: " + e.Detail }

// failPermanently marks the endpoint as lost, and reports that.
func (s *Supervisor) failPermanently(cause error) {
	s.mu.Lock()
	killReason := s.killReason
	s.mu.Unlock()
	if killReason != nil {
		cause = fmt.Errorf("%w; the host killed it: %w", cause, killReason)
	}
	f := Failure{Endpoint: s.o.Name, Err: cause}
	for _, sub := range s.subs {
		f.add(sub)
	}
	s.setState(Lost, cause)
	s.window.Lose(!s.o.Restart.Optional)
	s.o.Failed(f)
	if s.o.Restart.Optional {
		s.mu.Lock()
		s.lost = true
		s.mu.Unlock()
		s.o.Host.Changed()
	}
}

// failPermanently records and reports the subscription's fatal error. If the host keeps
// running, the subscription stays down until the plugin restarts.
func (sub *Subscription) failPermanently(cause error) {
	s := sub.supervisor
	f := Failure{Endpoint: s.o.Name, Subscription: sub.name(), Err: cause}
	f.add(sub)
	sub.setFatalError(cause)
	s.o.Failed(f)
	if s.o.Restart.Optional {
		s.o.Host.Changed()
	}
}
