// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/diagnosis"
	"github.com/longshore-go/longshore/host/internal/durable"
	"github.com/longshore-go/longshore/host/internal/errtext"
	"github.com/longshore-go/longshore/host/internal/stall"
)

// How long after its latest event a problem stays listed.
const (
	lossListed  = time.Hour // so that the person who is paged still finds it
	eventListed = 10 * time.Minute
)

// minRestarts is how many recent restarts make a plugin a problem while it is up.
const minRestarts = 2

// finder collects the findings of one health snapshot. It needs the lock of the run's problemWatch.
type finder struct {
	run      *run
	health   *Health
	findings []diagnosis.Finding
}

func (f *finder) add(finding diagnosis.Finding) { f.findings = append(f.findings, finding) }

// findAll returns what is wrong with a serving host, including the effects of other findings.
func (f *finder) findAll(stored *durable.Status) []diagnosis.Finding {
	f.findInJournal(stored)
	for i, a := range f.run.endpoints {
		e := &f.health.Endpoints[i]
		f.findInEndpoint(a, e)
		f.findDestinations(a)
		for j, s := range a.subs {
			f.findInSubscription(s, &e.Subscriptions[j])
			f.findInMessages(s, &e.Subscriptions[j], e)
		}
	}
	for i := range f.health.Stalls {
		f.findInStall(&f.health.Stalls[i])
	}
	return f.findings
}

// subscriptions returns those that match and have not ended.
func (f *finder) subscriptions(match func(*servedSubscription) bool) (all []core.Destination) {
	for _, s := range f.run.subs {
		if state := s.consumer.State(); match(s) && (!state.Ended || state.Fault != nil) {
			all = append(all, s.endpoint.config.To(s.config.name))
		}
	}
	return all
}

func (s *servedSubscription) hasInbox() bool { return s.rules().inbox != nil }

// needsJournal reports whether the subscription stops while the journal fails.
func (s *servedSubscription) needsJournal() bool {
	return s.hasInbox() || s.rules().keepOrder || s.consumer.State().StaysAway
}

func (f *finder) findInJournal(stored *durable.Status) {
	h := f.health
	var failure diagnosis.Finding
	if stored.Err != nil {
		failure = diagnosis.JournalFailure(stored.Err)
		failure.HoldsUp = f.subscriptions((*servedSubscription).needsJournal)
		f.add(failure)
	}
	if l := stored.Lock; l != nil {
		lock := diagnosis.Finding{Kind: diagnosis.Lock, Since: l.Since, Count: l.Waiting, Cause: l.Holder, Detail: l.Lock}
		lock.Error, lock.HoldsUp = failure.Error, failure.HoldsUp
		if stored.Err == nil {
			lock.HoldsUp = f.subscriptions((*servedSubscription).hasInbox)
		}
		f.add(lock)
	}
	if stored.Shortage != nil {
		f.add(diagnosis.Finding{Kind: diagnosis.PoolShort, Detail: stored.Shortage.Error()})
	}
	if h.Parked > 0 {
		f.add(diagnosis.Finding{Kind: diagnosis.Parked, Count: h.Parked, Messages: diagnosis.InParked})
	}
	if h.Orphaned > 0 {
		f.add(diagnosis.Finding{Kind: diagnosis.Orphaned, Count: h.Orphaned, Messages: stored.OrphanedIn})
	}
	if !h.OverdueSince.IsZero() {
		f.add(diagnosis.Finding{Kind: diagnosis.Overdue, Since: h.OverdueSince, Messages: diagnosis.InRetries})
	}
	if h.DeadLetters > 0 {
		letters := diagnosis.Finding{Kind: diagnosis.DeadLetters, Since: h.OldestDeadLetter, Count: h.DeadLetters, Messages: diagnosis.InDeadLetters}
		if len(stored.DeadLetters) == 1 {
			letters.Endpoint, letters.Subscription = stored.DeadLetters[0].Endpoint, stored.DeadLetters[0].Subscription
		}
		f.add(letters)
	}
}

func (f *finder) findInEndpoint(a *attachedEndpoint, e *EndpointHealth) {
	if n, since := a.trends.lost.Update(e.Lost, lossListed); n > 0 {
		f.add(diagnosis.Finding{Kind: diagnosis.Lost, Endpoint: e.Name, Since: since, Count: n})
	}
	restarts, crashingSince := a.trends.restarts.Update(e.Restarts, eventListed)
	if e.State == EndpointUp {
		if restarts >= minRestarts {
			f.add(diagnosis.Finding{Kind: diagnosis.Plugin, Endpoint: e.Name, Since: crashingSince, Count: restarts, Cause: diagnosis.PluginCrashing})
		}
		return
	}
	down := diagnosis.Finding{
		Kind: diagnosis.Broker, Endpoint: e.Name, Since: e.Since, Critical: true, Error: cmp.Or(e.Panic, e.Reason), Detail: e.Transport,
		HoldsUp: f.subscriptions(func(s *servedSubscription) bool { return s.endpoint == a }),
	}
	switch e.State {
	case EndpointRestarting, EndpointTripped:
		down.Kind, down.Cause, down.Count = diagnosis.Plugin, diagnosis.PluginCrashing, restarts
		if restarts > 0 {
			down.Since = crashingSince
		}
	case EndpointLost:
		down.Kind, down.Cause = diagnosis.Plugin, diagnosis.PluginFailed
	default:
	}
	if f.run.durable.Outbox(e.Name) > 0 {
		down.Messages = diagnosis.InOutbox
	}
	f.add(down)
}

// findDestinations adds one finding for each cause, because a deleted stream can have thousands of names.
func (f *finder) findDestinations(a *attachedEndpoint) {
	var found []diagnosis.Finding
	for _, d := range a.window.Failing() {
		name, cause := stall.Name(d.Name), diagnosis.DestinationCause(d.Err)
		i := slices.IndexFunc(found, func(other diagnosis.Finding) bool { return other.Cause == cause })
		if i < 0 {
			i = len(found)
			found = append(found, diagnosis.Finding{
				Kind: diagnosis.Destination, Endpoint: a.config.name, Destination: name, Since: d.Since, Cause: cause, Detail: name,
				Error: d.Err.Error(), Count: d.Unlisted,
			})
		}
		group := &found[i]
		group.Count++
		if group.Count > 1 {
			group.Destination = ""
		}
		if d.Since.Before(group.Since) {
			group.Since = d.Since
		}
		group.Critical = group.Critical || d.Waiting > 0 || d.Awaited || d.OutboxID != "" || f.isStalled(a.config.name, name)
		if d.OutboxID != "" {
			group.Messages = diagnosis.InOutbox
		}
	}
	for _, group := range found {
		if group.Critical {
			group.HoldsUp = f.subscriptions(func(s *servedSubscription) bool { return s.consumer.AwaitsPublish(a.config.name) })
		}
		switch {
		case group.Messages != "":
		case f.health.Parked > 0:
			group.Messages = diagnosis.InParked
		case f.health.Waiting > 0 && len(group.HoldsUp) > 0:
			group.Messages = diagnosis.InRetries
		}
		f.add(group)
	}
}

func (f *finder) isStalled(endpoint, destination string) bool {
	return slices.ContainsFunc(f.health.Stalls, func(s Stall) bool { return s.Endpoint == endpoint && s.Destination == destination })
}

// findInSubscription adds what keeps a subscription from handling messages.
func (f *finder) findInSubscription(s *servedSubscription, h *SubscriptionHealth) {
	at, state := s.endpoint.config.To(s.config.name), s.consumer.State()
	add := func(finding diagnosis.Finding) {
		finding.Endpoint, finding.Subscription = at.Endpoint, at.Name
		f.add(finding)
	}
	if h.State == SubscriptionDown && !state.StaysAway {
		add(diagnosis.Finding{Kind: diagnosis.SubscriptionDown, Since: h.Since, Error: h.Reason})
	}
	if warning := s.stream.Stats().GetWarning(); warning != "" {
		add(diagnosis.Finding{Kind: diagnosis.SourceWarning, Detail: errtext.Screenful(warning)})
	}
	if h.Paused {
		add(diagnosis.Finding{Kind: diagnosis.Paused})
	}
	failures, failing := s.trends.failures.Finding()
	if !h.OldestHandler.IsZero() {
		add(diagnosis.Finding{Kind: diagnosis.HandlerSlow, Since: h.OldestHandler, Count: clampInt(h.Counters.InWork), Total: failures.Total})
	}
	if state.Unacked > 0 {
		add(diagnosis.Finding{Kind: diagnosis.Unacked, Count: clampInt(state.Unacked)})
	}
	blocked := cmp.Or(s.retryProblem(), s.consumer.Delays().Blocked)
	if blocked != "" {
		reason, fix, _ := strings.Cut(blocked, "; ")
		add(diagnosis.Finding{Kind: diagnosis.Blocked, Detail: reason, Cause: fix})
	}
	if h.State == SubscriptionTripped {
		add(diagnosis.Finding{Kind: diagnosis.CircuitOpen, Error: failures.Error})
	}
	final := failing && failures.Detail == "" // the failed messages are not retried
	if n, since := s.trends.dropped.Update(h.Counters.Dropped-min(h.Counters.Lost, h.Counters.Dropped), eventListed); n > 0 {
		discarded := diagnosis.Finding{Kind: diagnosis.Discarded, Since: since, Count: n}
		if final { // one entry is enough for both
			discarded.Critical, discarded.Error = failures.Critical, failures.Error
			failing = false
		}
		add(discarded)
	}
	if failing {
		if final && h.DeadLetters > 0 {
			failures.Messages = diagnosis.InDeadLetters
		}
		if blocked != "" || h.State == SubscriptionTripped {
			failures.Critical, failures.HoldsUp = true, []core.Destination{at}
		}
		add(failures)
	}
	if err := s.registry.failure(); err != nil {
		f.addShared(diagnosis.Finding{Kind: diagnosis.Registry, Error: err.Error(), HoldsUp: []core.Destination{at}})
	}
}

// addShared adds a finding, or joins it to an earlier one with the same kind.
func (f *finder) addShared(finding diagnosis.Finding) {
	i := slices.IndexFunc(f.findings, func(other diagnosis.Finding) bool { return other.Kind == finding.Kind })
	if i < 0 {
		f.add(finding)
		return
	}
	for _, at := range finding.HoldsUp {
		if !slices.Contains(f.findings[i].HoldsUp, at) {
			f.findings[i].HoldsUp = append(f.findings[i].HoldsUp, at)
		}
	}
}

// findInMessages adds what has happened to a subscription's messages.
func (f *finder) findInMessages(s *servedSubscription, h *SubscriptionHealth, e *EndpointHealth) {
	add := func(finding diagnosis.Finding) {
		finding.Endpoint, finding.Subscription = e.Name, h.Name
		f.add(finding)
	}
	if n, since := s.trends.lost.Update(h.Counters.Lost, lossListed); n > 0 {
		add(diagnosis.Finding{Kind: diagnosis.Lost, Since: since, Count: n})
	}
	if h.Held > 0 {
		held := diagnosis.Finding{Kind: diagnosis.KeysHeld, Count: h.HeldKeys, Total: h.Held}
		if f.run.opts.journal.StoresLocalRetries() {
			held.Messages = diagnosis.InRetries
		}
		add(held)
	}
	if growing, since := s.trends.backlog.Update(h.Backlog); growing {
		backlog := diagnosis.Finding{Kind: diagnosis.Backlog, Since: since, Count: *h.Backlog}
		if h.RateLimited {
			backlog.Cause = diagnosis.RateLimited
		}
		add(backlog)
	}
}

func (f *finder) findInStall(s *Stall) {
	work, _, _ := strings.Cut(s.Reason, ": ") // an error follows
	finding := diagnosis.Finding{Since: s.Since, Detail: work, Error: s.Reason}
	if work == s.Reason {
		finding.Error = ""
	}
	if s.Subscription != "" {
		finding.HoldsUp = []core.Destination{{Endpoint: s.Endpoint, Name: s.Subscription}}
	}
	switch s.WaitsFor {
	case stall.Journal:
		finding.Kind = diagnosis.JournalStalled
		f.addShared(finding)
	case stall.Pool:
		finding.Kind, finding.HoldsUp = diagnosis.Pool, f.subscriptions((*servedSubscription).hasInbox)
		f.addShared(finding)
	case stall.Broker:
		finding.Kind, finding.Endpoint, finding.Subscription = diagnosis.BrokerStalled, s.Endpoint, s.Subscription
		f.add(finding)
	case stall.Destination:
		isListed := func(other diagnosis.Finding) bool {
			return other.Kind == diagnosis.Destination && other.Endpoint == s.Endpoint
		}
		// The outbox's stall names no destination, and outlasts the failure by up to one sample.
		if s.Destination != "" && !slices.ContainsFunc(f.findings, isListed) {
			finding.Kind, finding.Critical, finding.Error = diagnosis.Destination, true, s.Reason
			finding.Endpoint, finding.Destination, finding.Detail = s.Endpoint, s.Destination, s.Destination
			f.add(finding)
		}
	}
}
