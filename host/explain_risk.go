// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/fate"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// Check returns the warnings that startup would log, followed by the risks: the ways in which
// the configuration can lose messages or multiply retries. Risks come from the host and
// from the transports, and have Finding.Risk set. "longshore doctor" prints them.
//
// Like [Host.Explain], Check starts the plugins but connects to nothing, and returns a
// [*StartError] for an invalid configuration.
func (h *Host) Check(ctx context.Context) (found []Finding, err error) {
	h.mustExist("Check")
	err = h.whilePrepared(ctx, func(ctx context.Context, r *run, warnings []Finding) error {
		risks := r.eachEndpoint(func(a *attachedEndpoint) []Finding { return a.risks(ctx) })
		if refused := errorsOnly(risks); ctx.Err() != nil || len(refused) > 0 {
			return startError(ctx, refused)
		}
		reported := make(map[string]bool)
		repeats := func(f Finding) bool {
			repeated := reported[f.String()]
			reported[f.String()] = true
			return repeated
		}
		risks = slices.DeleteFunc(append(risks, r.sharedQueueRisks()...), repeats)
		// The risks restate some startup warnings more completely.
		found = append(slices.DeleteFunc(warnings, func(f Finding) bool { return f.Risk || repeats(f) }), risks...)
		return nil
	})
	return found, err
}

// risks returns the risks of the endpoint, its subscriptions and its destinations.
func (a *attachedEndpoint) risks(ctx context.Context) (found []Finding) {
	report, err := a.inspect(ctx, a.initialPlugin.Link())
	if err != nil {
		return a.errorFindings("Inspect", err)
	}
	ofEndpoint := func(f *transportpb.Finding) Finding {
		return pluginFinding(a.newFinding(), f, locationStrings(a.config.location))
	}
	for _, f := range report.GetRisks() {
		found = append(found, ofEndpoint(f))
	}
	for i, s := range a.subs {
		own := report.GetRegistrations()[i].GetRisks()
		for _, f := range own {
			if strings.HasPrefix(f.GetOption(), "settings.") {
				found = append(found, ofEndpoint(f))
			} else {
				found = append(found, pluginFinding(s.newFinding(), f, locationStrings(s.config.location)))
			}
		}
		found = append(found, s.planRisks(len(own) > 0)...)
	}
	for i, t := range report.GetDestinations() {
		to := core.Destination{Endpoint: a.config.name, Name: a.usage.request.Destinations[i].GetName()}
		for _, f := range t.GetRisks() {
			for _, u := range a.usage.users[i] {
				found = append(found, u.finding(a, to, f))
			}
		}
	}
	for i := range found {
		found[i].Warning, found[i].Risk = true, true
	}
	return found
}

// planRisks returns the risks of the subscription's plans. If sourceExplained is set, it omits the
// general warning about the source, because the transport has reported a more specific one.
func (s *servedSubscription) planRisks(sourceExplained bool) (found []Finding) {
	risks := fate.Risks(s.policy, s.profiles, s.retryRoute, s.deadLetterRoute, s.declared)
	if to := s.resolve(s.rules().retryTo); !to.IsZero() && len(s.endpoint.run.targetReport(to, transportpb.Purpose_PURPOSE_RETRY).GetReturnsTo()) == 0 {
		risks = append(risks, core.Finding{
			Option: "RetryTo", Message: fmt.Sprintf("no subscription on endpoint %s reads %s, so this service may never see its retries", to.Endpoint, to.Name),
			Fix: "subscribe to it, or replace RetryTo with LocalRetries",
		})
	}
	for _, c := range risks {
		if c.Option != "" || !sourceExplained {
			f := s.newFinding()
			f.Option, f.Message, f.Fix, f.Places = c.Option, c.Message, c.Fix, locationStrings(s.locationOf(c.Option))
			found = append(found, f)
		}
	}
	return found
}

// sharedQueueRisks reports each subscription that competes with an earlier one for messages.
func (top *topology) sharedQueueRisks() (found []Finding) {
	for i, s := range top.subs {
		k := slices.IndexFunc(top.subs[:i], s.sharesQueueWith)
		if k < 0 {
			continue
		}
		earlier := top.subs[k]
		f := s.newFinding()
		f.Warning, f.Risk = true, true
		f.Message = fmt.Sprintf("shares its group or queue with subscription %q of endpoint %q, so each message reaches only one of their handlers",
			earlier.config.name, earlier.endpoint.config.name)
		f.Fix = "keep one subscription and route by type with HandleTypes, or give each its own group or queue"
		f.Places = locationStrings(earlier.config.location, s.config.location)
		found = append(found, f)
	}
	return found
}

func (s *servedSubscription) sharesQueueWith(other *servedSubscription) bool {
	return s.endpoint.spec.GetName() == other.endpoint.spec.GetName() &&
		slices.ContainsFunc(s.queues, func(id string) bool { return slices.Contains(other.queues, id) })
}
