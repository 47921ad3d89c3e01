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
	fixed := a.fixedDestinations()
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

// fixedDestinations returns the endpoint's destinations that the configuration names.
func (a *attachedEndpoint) fixedDestinations() []probe.Fixed {
	var all []probe.Fixed
	for i, target := range a.usage.request.GetDestinations() {
		d := probe.Fixed{To: core.Destination{Endpoint: a.config.name, Name: target.GetName()}, Target: target}
		d.Subscribed = i < len(a.targetReports) && len(a.targetReports[i].GetExactly()) > 0
		for _, u := range a.usage.users[i] {
			if u.namesDestination() {
				f := u.newFinding(a)
				d.Uses = append(d.Uses, probe.Use{Endpoint: f.Endpoint, Subscription: f.Subscription, Option: f.Option, Places: f.Places})
			}
		}
		if len(d.Uses) > 0 {
			all = append(all, d)
		}
	}
	return all
}

// sources returns what the endpoint's subscriptions read.
func (a *attachedEndpoint) sources() []probe.Fixed {
	var all []probe.Fixed
	for _, source := range a.usage.request.GetRegistrations() {
		s := a.subs[source.GetId()].config
		all = append(all, probe.Fixed{
			To: core.Destination{Endpoint: a.config.name, Name: s.name}, Source: source,
			Uses: []probe.Use{{Endpoint: a.config.name, Subscription: s.name, Option: "Subscription", Places: locationStrings(s.location)}},
		})
	}
	return all
}

// namesDestination reports whether the user wrote the destination's name. It is false for the names
// that the host derives: a sample expansion of a Forward template, or a subscription's own address.
func (u destinationUser) namesDestination() bool {
	switch u.option {
	case "Forward":
		return u.sub.rules().forwardTemplate == nil
	case "RetryTo":
		return u.sub.rules().retryTo.Name != ""
	default:
		return true
	}
}
