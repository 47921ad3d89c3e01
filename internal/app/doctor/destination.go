// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/destination"
	"github.com/longshore-go/longshore/internal/wire/link"
)

// The names of the checks of fixed destinations, and of what subscriptions read.
const (
	destinationCheck = "destination"
	sourceCheck      = "source"
)

// destinations are an endpoint's sources and fixed destinations, and what its plugin has found out
// about them.
type destinations struct {
	fixed   []destination.Fixed
	results []destination.Result // nil if the plugin was not asked

	// These are set before the host is ready, if the plugin can look for destinations.
	finder       link.Link
	findsSources bool
}

func (d *destinations) setFinder(plugin link.Link, findsSources bool) {
	d.finder, d.findsSources = plugin, findsSources
}

// find asks the connected plugin about all that it can look for.
func (d *destinations) find(ctx context.Context, timeout time.Duration) {
	if d.finder == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	asked := slices.DeleteFunc(slices.Clone(d.fixed), func(f destination.Fixed) bool { return f.Source != nil && !d.findsSources })
	d.results = destination.Find(ctx, d.finder, asked)
}

// addDestinations records a check for each source and destination. A missing one is a risk.
func (r *Report) addDestinations(results []destination.Result, format func(host.Finding) string) {
	var checks []Check
	add := func(c Check) {
		if slices.Contains(checks, c) { // a destination has a result for each of its purposes
			return
		}
		checks = append(checks, c)
		if c.Risk {
			r.Risks++
		}
	}
	for _, result := range results {
		name := destinationCheck
		if result.Source != nil {
			name = sourceCheck
		}
		switch {
		case result.Missing, result.Doubtful:
			message, fix := result.Problem()
			for _, u := range result.Uses {
				f := host.Finding{Endpoint: u.Endpoint, Subscription: u.Subscription, Option: u.Option, Places: u.Places, Message: message, Fix: fix}
				add(Check{Name: name, Status: "warn", Detail: format(f), Risk: result.Missing})
			}
		case result.Err != nil:
			add(Check{Name: name, Status: "skip", Detail: result.To.String() + " was not checked: " + result.Err.Error()})
		default:
			add(Check{Name: name, Status: "ok", Detail: result.To.String() + " exists or will be created"})
		}
	}
	r.Checks = append(r.Checks, checks...)
}

func isMissingDestination(c Check) bool { return c.Name == destinationCheck && c.Risk }

func isMissingSource(c Check) bool { return c.Name == sourceCheck && c.Risk }
