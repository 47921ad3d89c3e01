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

// destinationCheck is the name of the checks of fixed destinations.
const destinationCheck = "destination"

// destinations are an endpoint's fixed destinations, and what its plugin has found out about them.
type destinations struct {
	fixed   []destination.Fixed
	results []destination.Result // nil if the plugin was not asked
}

// find asks a connected plugin about the destinations.
func (d *destinations) find(ctx context.Context, plugin link.Link, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	d.results = destination.Find(ctx, plugin, d.fixed)
}

// addDestinations records a check for each destination. A missing one is a risk.
func (r *Report) addDestinations(results []destination.Result, format func(host.Finding) string) {
	var checks []Check
	add := func(c Check) {
		c.Name = destinationCheck
		if slices.Contains(checks, c) { // a destination has a result for each of its purposes
			return
		}
		checks = append(checks, c)
		if c.Risk {
			r.Risks++
		}
	}
	for _, result := range results {
		switch {
		case result.Missing, result.Doubtful:
			message, fix := result.Problem()
			for _, u := range result.Uses {
				f := host.Finding{Endpoint: u.Endpoint, Subscription: u.Subscription, Option: u.Option, Places: u.Places, Message: message, Fix: fix}
				add(Check{Status: "warn", Detail: format(f), Risk: result.Missing})
			}
		case result.Err != nil:
			add(Check{Status: "skip", Detail: result.To.String() + " was not checked: " + result.Err.Error()})
		default:
			add(Check{Status: "ok", Detail: result.To.String() + " exists or will be created"})
		}
	}
	r.Checks = append(r.Checks, checks...)
}

func isMissingDestination(c Check) bool { return c.Name == destinationCheck && c.Risk }
