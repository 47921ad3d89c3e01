// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
)

// outages returns the findings that make a serving host unready. It does not lock the problemWatch,
// and is fast if there are none.
func (r *run) outages(journalErr error) (all []diagnosis.Finding) {
	if journalErr != nil {
		failure := diagnosis.JournalFailure(journalErr)
		failure.HoldsUp = r.subscriptions((*servedSubscription).needsJournal)
		all = append(all, failure)
	}
	for _, a := range r.endpoints {
		if !a.supervisor.Ready() {
			all = append(all, a.outage())
		}
		if r.durable.Sources().Missed(a.config.name) {
			halted := r.subscriptions(func(s *servedSubscription) bool { return s.endpoint == a })
			all = append(all, diagnosis.Finding{Kind: diagnosis.MoveMissed, Endpoint: a.config.name, HoldsUp: halted})
		}
	}
	for _, s := range r.subs {
		state := s.consumer.State()
		if since, reason := s.problem(&state); reason != "" {
			down := diagnosis.Finding{Kind: diagnosis.SubscriptionDown, Endpoint: s.endpoint.config.name, Subscription: s.config.name, Since: since, Error: reason}
			if state.StaysAway {
				down.Cause = diagnosis.ByJournal
			}
			all = append(all, down)
		}
		if err := s.handlerDown.failure(); err != nil {
			all = append(all, diagnosis.Finding{
				Kind: diagnosis.HandlerDown, Endpoint: s.endpoint.config.name, Subscription: s.config.name, Error: err.Error(),
				DropsOverflow: s.declared.DropsOverflow,
			})
		}
	}
	return all
}

// outage describes an endpoint that is not up.
func (a *attachedEndpoint) outage() diagnosis.Finding {
	st := a.supervisor.Status()
	down := diagnosis.Finding{
		Kind: diagnosis.Broker, Endpoint: a.config.name, Since: st.Since, Critical: true, Error: cmp.Or(st.Panic, st.Reason), Detail: a.plugin(),
		HoldsUp: a.run.subscriptions(func(s *servedSubscription) bool { return s.endpoint == a }),
	}
	switch state := EndpointState(st.State); {
	case state == EndpointRestarting || state == EndpointTripped:
		down.Kind, down.Cause = diagnosis.Plugin, diagnosis.PluginCrashing
	case state == EndpointLost:
		down.Kind, down.Cause = diagnosis.Plugin, diagnosis.PluginFailed
	case a.sharesJournalServer:
		down.Cause = diagnosis.ByJournal
	}
	if a.run.durable.Outbox(a.config.name) > 0 {
		down.Messages = diagnosis.InOutbox
	}
	return down
}

// subscriptions returns the names of the subscriptions that match, except those that have ended normally.
func (r *run) subscriptions(match func(*servedSubscription) bool) (all []core.Destination) {
	for _, s := range r.subs {
		if state := s.consumer.State(); match(s) && (!state.Ended || state.Fault != nil) {
			all = append(all, s.endpoint.config.To(s.config.name))
		}
	}
	return all
}

func (s *servedSubscription) hasInbox() bool { return s.rules().inbox != nil }

// rulesNeedJournal reports whether a rule makes each message depend on the journal.
func (s *servedSubscription) rulesNeedJournal() bool {
	return s.hasInbox() || s.rules().keepOrder || s.isPacedByJournal()
}

// needsJournal reports whether the subscription stops while the journal fails.
func (s *servedSubscription) needsJournal() bool {
	return s.rulesNeedJournal() || s.endpoint.sharesJournalServer || s.consumer.State().StaysAway
}
