// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/fate"
)

// Explain describes, for each subscription, what happens after each handler
// result and what a crash can lose or duplicate. Print [core.Table.Summary] for
// the output of "longshore explain".
//
// Explain starts the plugins to query their capabilities, but connects to no
// broker and does not call the journal. It may be called before Run, and more than
// once. An invalid configuration returns a [*StartError];
// warnings are in each table's Findings.
func (h *Host) Explain(ctx context.Context) (tables []core.Table, err error) {
	h.mustExist("Explain")
	err = h.whilePrepared(ctx, func(_ context.Context, r *run, warnings []Finding) error {
		tables = make([]core.Table, 0, len(r.subs))
		for _, s := range r.subs {
			tables = append(tables, s.explain(warnings))
		}
		return nil
	})
	return tables, err
}

// whilePrepared starts the plugins, calls f if the configuration is valid, and stops them.
func (h *Host) whilePrepared(ctx context.Context, f func(ctx context.Context, r *run, warnings []Finding) error) error {
	r := newRun(h)
	defer r.stopGoroutines()
	defer r.discardInitial()
	ctx, cancel := h.cancelOnAbort(ctx)
	defer cancel()
	found := r.prepare(ctx)
	refused := errorsOnly(found)
	r.recordCheck(len(refused) == 0)
	if ctx.Err() != nil || len(refused) > 0 {
		return startError(ctx, refused)
	}
	return f(ctx, r, found)
}

func (s *servedSubscription) explain(found []Finding) core.Table {
	t := fate.Explain(s.policy, s.profiles, s.retryRoute, s.deadLetterRoute, s.declared)
	t.Endpoint, t.Subscription = s.endpoint.config.name, s.config.name
	if s.rules().retryFunc != nil {
		s.describeComputedRetries(&t)
	}
	if outage := s.rules().describeShortestOutage(); outage != "" {
		t.Policy += "; " + outage
		for i := range t.Profiles {
			t.Profiles[i].Overview.Retries += "; " + outage
		}
	}
	t.Transport, t.Window, t.Memory = s.endpoint.plugin(), s.describeWindow(), s.describeMemory()
	for i := range min(len(t.Profiles), len(s.profileNames)) {
		t.Profiles[i].Name = errtext.OneLine(s.profileNames[i], errtext.Short)
	}
	t.Findings = s.appendWarnings(found, t.Findings)
	return t
}

// describeShortestOutage says how long a handler must keep failing before a message can run out
// of attempts. It returns "" if there are no retries, or no limit on them.
//
// It adds up the shortest possible backoff delays, up to MaxElapsed. It leaves out the handler's
// run time and any delays that the handler requests.
func (s *ruleSet) describeShortestOutage() string {
	if s.maxAttempts == 1 || s.maxAttempts == 0 && s.maxElapsed == 0 {
		return ""
	}
	shortest, reason := s.backoff.shortestSpan(uint64(s.maxAttempts)), ""
	switch {
	case s.maxAttempts == 0 || s.maxElapsed > 0 && s.maxElapsed < shortest:
		shortest = s.maxElapsed
	case !s.backoff.isSet():
		reason = " (no backoff)"
	case s.backoff.jitter == 1:
		reason = " (full jitter)"
	}
	precision := time.Millisecond
	if shortest >= time.Minute {
		precision = time.Second
	}
	return fmt.Sprintf("the shortest outage that exhausts the attempts is %v%s", shortest.Truncate(precision), reason)
}

// describeComputedRetries rebuilds the overviews of a subscription that uses
// RetryToFunc. It leaves out retryFuncPlaceholder, which would look like a real
// destination there.
func (s *servedSubscription) describeComputedRetries(t *core.Table) {
	unnamed := s.retryRoute
	unnamed.To.Name = ""
	for i, p := range fate.Explain(s.policy, s.profiles, unnamed, s.deadLetterRoute, s.declared).Profiles {
		t.Profiles[i].Overview = p.Overview
	}
}

// appendWarnings appends this subscription's findings from the first list to the second list,
// skipping duplicates.
func (s *servedSubscription) appendWarnings(found []Finding, known []core.Finding) []core.Finding {
	for _, f := range found {
		w := core.Finding{Warning: f.Warning, Option: f.Option, Message: f.Message, Fix: f.Fix}
		if f.Endpoint == s.endpoint.config.name && f.Subscription == s.config.name && !slices.Contains(known, w) {
			known = append(known, w)
		}
	}
	return known
}
