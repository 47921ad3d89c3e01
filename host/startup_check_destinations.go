// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/assembly/endpoint"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/plugin/probe"
)

// checkDestinations warns of fixed destinations that do not exist. It asks the brokers in the
// background, so that a slow one cannot delay startup.
func (r *run) checkDestinations(ctx context.Context) {
	if r.host.link.skipsDestinationCheck {
		return
	}
	for _, a := range r.endpoints {
		r.goroutines.Go(func() { a.warnOfMissingDestinations(ctx) })
	}
}

func (a *attachedEndpoint) warnOfMissingDestinations(ctx context.Context) {
	fixed, _ := a.declaredDestinations()
	if len(fixed) == 0 {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(a.run.lifetime, cancel)()
	g := a.awaitGeneration(ctx)
	if g == nil || !g.FindsDestinations {
		return
	}
	ctx, done := context.WithTimeout(ctx, a.run.opts.connectLimit)
	defer done()
	for _, result := range probe.Find(ctx, g.Link(), fixed) {
		switch {
		case result.Missing:
			for _, u := range result.Uses {
				a.run.logWarning(Finding{
					Endpoint: u.Endpoint, Subscription: u.Subscription, Option: u.Option, Places: u.Places,
					Message: errtext.Screenful(result.Message), Fix: errtext.Screenful(result.Fix),
				})
			}
		case result.Doubtful:
			a.log.Debug("destination may refuse messages", "destination", result.To.Name, "error", errtext.Screenful(result.Message))
		case result.Err != nil:
			a.log.Debug("destination could not be checked", "destination", result.To.Name, "error", errtext.Sanitize(result.Err))
		}
	}
}

// awaitGeneration returns the live plugin, or nil if ctx ends first. Only an optional endpoint
// is likely to have none at startup.
func (a *attachedEndpoint) awaitGeneration(ctx context.Context) *endpoint.Generation {
	for {
		changed := a.run.host.changed.next()
		if g := a.supervisor.Current(); g != nil {
			return g
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// declaredDestinations returns the endpoint's destinations that have a fixed name in the configuration.
// It also returns every name and template as the user wrote it.
func (a *attachedEndpoint) declaredDestinations() (fixed []probe.Fixed, names []string) {
	for i, target := range a.usage.request.GetDestinations() {
		d := probe.Fixed{To: core.Destination{Endpoint: a.config.name, Name: target.GetName()}, Target: target}
		d.Subscribed = i < len(a.targetReports) && len(a.targetReports[i].GetExactly()) > 0
		for _, u := range a.usage.users[i] {
			switch {
			case u.option == "RetryTo" && u.sub.rules().retryTo.Name == "":
				// The host has added the target, which is the subscription's own address.
			case u.option == "Forward" && u.sub.rules().forwardTemplate != nil:
				names = append(names, u.sub.rules().forward.Name) // the target is only a sample expansion
			default:
				names = append(names, target.GetName())
				f := u.newFinding(a)
				d.Uses = append(d.Uses, probe.Use{Endpoint: f.Endpoint, Subscription: f.Subscription, Option: f.Option, Places: f.Places})
			}
		}
		if len(d.Uses) > 0 {
			fixed = append(fixed, d)
		}
	}
	return fixed, names
}

// sources returns what the endpoint's subscriptions read.
func (a *attachedEndpoint) sources() []probe.Fixed {
	var all []probe.Fixed
	for _, source := range a.usage.request.GetRegistrations() {
		served := a.subs[source.GetId()]
		s := served.config
		all = append(all, probe.Fixed{
			To: core.Destination{Endpoint: a.config.name, Name: s.name}, Source: source, NoDeadLetterQueue: served.deadLetterRefusal(),
			Uses: []probe.Use{{Endpoint: a.config.name, Subscription: s.name, Option: "Subscription", Places: locationStrings(s.location)}},
		})
	}
	return all
}
