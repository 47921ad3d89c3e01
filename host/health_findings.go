// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/durable"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/host/internal/consume/engine"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/host/internal/health/stall"
)

// These constants set how long a problem stays listed after its latest event.
const (
	lossListed  = time.Hour // long enough for the person who is paged to still see it
	eventListed = 10 * time.Minute
)

// minRestarts is how many recent restarts make a plugin a problem while it is up.
const minRestarts = 2

// finder collects the findings of one health snapshot. The caller must hold problemWatch.mu.
type finder struct {
	run      *run
	health   *Health
	findings []diagnosis.Finding
}

func (f *finder) add(finding diagnosis.Finding) { f.findings = append(f.findings, finding) }

// findAll returns all findings about a serving host, including those that are only effects of others.
func (f *finder) findAll(stored *durable.Status) []diagnosis.Finding {
	f.findings = f.run.outages(stored.Err)
	f.findInJournal(stored)
	f.findInSources()
	for i, a := range f.run.endpoints {
		e := &f.health.Endpoints[i]
		f.findInEndpoint(a, e)
		f.findDestinations(a)
		for j, s := range a.subs {
			f.findInSubscription(s, &e.Subscriptions[j])
			f.findInMessages(s, &e.Subscriptions[j], e)
		}
	}
	return f.findings
}

func (f *finder) findInJournal(stored *durable.Status) {
	h := f.health
	if l := stored.Lock; l != nil {
		lock := diagnosis.Finding{Kind: diagnosis.Lock, Since: l.Since, Count: l.Waiting, Cause: l.Holder, Detail: l.Lock}
		lock.HoldsUp = f.run.subscriptions((*servedSubscription).hasInbox)
		if stored.Err != nil {
			lock.Error, lock.HoldsUp = stored.Err.Error(), f.run.subscriptions((*servedSubscription).needsJournal)
		}
		f.add(lock)
	}
	if stored.Shortage != nil {
		f.add(diagnosis.Finding{Kind: diagnosis.PoolShort, Detail: stored.Shortage.Error()})
	}
	for _, copies := range stored.Copies {
		if copies.Parked > 0 {
			f.add(diagnosis.Finding{Kind: diagnosis.Parked, Endpoint: copies.Endpoint, Count: copies.Parked, Messages: diagnosis.InParked})
		}
		f.findOverdue(core.Destination{Endpoint: copies.Endpoint}, copies.NextDue)
	}
	if h.Orphaned > 0 {
		f.add(diagnosis.Finding{Kind: diagnosis.Orphaned, Count: h.Orphaned, Messages: stored.OrphanedIn})
	}
	if h.DeadLetters > 0 {
		letters := diagnosis.Finding{Kind: diagnosis.DeadLetters, Since: h.OldestDeadLetter, Count: h.DeadLetters, Messages: diagnosis.InDeadLetters}
		if len(stored.DeadLetters) == 1 {
			letters.Endpoint, letters.Subscription = stored.DeadLetters[0].Endpoint, stored.DeadLetters[0].Subscription
		}
		f.add(letters)
	}
}

func (f *finder) findInSources() {
	for _, finding := range f.run.durable.Sources().Findings() {
		if finding.Kind == diagnosis.Moving {
			finding.HoldsUp = f.run.subscriptions(func(s *servedSubscription) bool { return s.endpoint.config.name == finding.Endpoint })
		}
		f.add(finding)
	}
}

// findInRetries adds findings for a subscription's waiting retries. Retries that wait to publish to an
// endpoint get a single finding, because that wait also explains any blocked keys and overdue messages.
func (f *finder) findInRetries(at core.Destination, h *SubscriptionHealth, delays *engine.Delays) {
	found := diagnosis.Finding{Endpoint: at.Endpoint, Subscription: at.Name}
	if f.run.opts.journal.Exists() {
		found.Messages = diagnosis.InRetries
	}
	if delays.Awaited != "" && delays.Stored > 0 {
		found.Kind, found.Cause, found.Detail, found.Count = diagnosis.Backlog, diagnosis.Forwarding, delays.Awaited, delays.Stored
		f.add(found)
		return
	}
	f.findOverdue(at, delays.RetriesDue)
	if h.Held > 0 {
		found.Kind, found.Count, found.Total = diagnosis.KeysHeld, h.HeldKeys, h.Held
		f.add(found)
	}
}

// findOverdue adds a finding if stored messages are overdue. The argument due is the earliest due time
// among the stored messages of a subscription or an endpoint.
func (f *finder) findOverdue(at core.Destination, due time.Time) {
	if !due.IsZero() && due.Before(time.Now()) {
		f.add(diagnosis.Finding{Kind: diagnosis.Overdue, Endpoint: at.Endpoint, Subscription: at.Name, Since: due, Messages: diagnosis.InRetries})
	}
}

func (f *finder) findInEndpoint(a *attachedEndpoint, e *EndpointHealth) {
	if n, since := a.trends.lost.Update(e.Lost, lossListed); n > 0 {
		f.add(diagnosis.Finding{Kind: diagnosis.Lost, Endpoint: e.Name, Since: since, Count: n})
	}
	restarts, crashingSince := a.trends.restarts.Update(e.Restarts, eventListed)
	down := slices.IndexFunc(f.findings, func(o diagnosis.Finding) bool { return o.Kind == diagnosis.Plugin && o.Endpoint == e.Name })
	switch {
	case down >= 0 && f.findings[down].Cause == diagnosis.PluginCrashing && restarts > 0:
		f.findings[down].Count, f.findings[down].Since = restarts, crashingSince
	case down < 0 && e.State == EndpointUp && restarts >= minRestarts:
		f.add(diagnosis.Finding{Kind: diagnosis.Plugin, Endpoint: e.Name, Since: crashingSince, Count: restarts, Cause: diagnosis.PluginCrashing})
	}
}

// findDestinations reports an endpoint's failing destinations. It groups them by cause, because one
// deleted stream can make thousands of destinations fail.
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
		group.Critical = group.Critical || d.Waiting > 0 || d.Awaited || d.OutboxID != ""
		if d.OutboxID != "" {
			group.Messages = diagnosis.InOutbox
		}
	}
	for _, group := range found {
		group.HoldsUp = f.run.subscriptions(func(s *servedSubscription) bool { return s.consumer.AwaitsPublish(a.config.name) })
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

// findInSubscription adds findings for whatever keeps a subscription from handling messages.
func (f *finder) findInSubscription(s *servedSubscription, h *SubscriptionHealth) {
	at, state := s.endpoint.config.To(s.config.name), s.consumer.State()
	add := func(finding diagnosis.Finding) {
		finding.Endpoint, finding.Subscription = at.Endpoint, at.Name
		finding.DropsOverflow = h.DropsOverflow && !h.Spools
		f.add(finding)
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
	delays := s.consumer.Delays()
	f.findInRetries(at, h, &delays)
	blockage := cmp.Or(s.retryBlockage(), delays.Blocked)
	blocked := blockage.Reason != "" && !h.Paused && !state.Moving // a paused or moving subscription would not handle messages anyway
	if blocked {
		add(diagnosis.Finding{Kind: diagnosis.Blocked, Detail: blockage.Reason, Cause: blockage.Fix})
	}
	if h.State == SubscriptionTripped {
		add(diagnosis.Finding{Kind: diagnosis.CircuitOpen, Error: failures.Error})
	}
	final := failing && failures.Detail == "" // true if the failed messages are not retried
	if n, since := s.trends.dropped.Update(h.Counters.Dropped-min(h.Counters.Lost, h.Counters.Dropped), eventListed); n > 0 {
		discarded := diagnosis.Finding{Kind: diagnosis.Discarded, Since: since, Count: n}
		if final { // report the failures and the discarded messages as one problem
			discarded.Critical, discarded.Error = failures.Critical, failures.Error
			failing = false
		}
		add(discarded)
	}
	if failing {
		if final && h.DeadLetters > 0 {
			failures.Messages = diagnosis.InDeadLetters
		}
		if blocked || h.State == SubscriptionTripped {
			failures.Critical, failures.HoldsUp = true, []core.Destination{at}
		}
		add(failures)
	}
	if state.HeldBack {
		f.findings = diagnosis.Join(f.findings, diagnosis.Finding{Kind: diagnosis.MemoryShort, Detail: f.run.describeBudget(), HoldsUp: []core.Destination{at}})
	}
	if err := s.registry.failure(); err != nil {
		f.findings = diagnosis.Join(f.findings, diagnosis.Finding{Kind: diagnosis.Registry, Error: err.Error(), HoldsUp: []core.Destination{at}})
	}
}

// findInMessages adds findings about what has happened to a subscription's messages.
func (f *finder) findInMessages(s *servedSubscription, h *SubscriptionHealth, e *EndpointHealth) {
	add := func(finding diagnosis.Finding) {
		finding.Endpoint, finding.Subscription = e.Name, h.Name
		f.add(finding)
	}
	if n, since := s.trends.lost.Update(h.Counters.Lost, lossListed); n > 0 {
		add(diagnosis.Finding{Kind: diagnosis.Lost, Since: since, Count: n})
	}
	if growing, since := s.trends.backlog.Update(h.Backlog); growing {
		backlog := diagnosis.Finding{Kind: diagnosis.Backlog, Since: since, Count: *h.Backlog}
		if h.RateLimited {
			backlog.Cause = diagnosis.RateLimited
		}
		add(backlog)
	}
	if growing, since := s.trends.spool.Update(&h.Spooled); growing {
		add(diagnosis.Finding{Kind: diagnosis.Backlog, Since: since, Count: h.Spooled, Cause: diagnosis.Spooling, Messages: diagnosis.InRetries})
	}
}
