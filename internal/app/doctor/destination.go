// SPDX-License-Identifier: Apache-2.0

package doctor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/plugin/probe"
)

// The names under which the report lists the checks of destinations and sources.
const (
	destinationCheck = "destination"
	sourceCheck      = "source"
)

// destinations holds an endpoint's sources and fixed destinations, and the results of looking them up
// at the broker.
type destinations struct {
	fixed   []probe.Fixed
	results []probe.Result // the lookup results; nil if the plugin was not asked
	unread  []string       // undeclared topics that have messages but no consumer group

	connected probe.Endpoint // the endpoint as it was during the latest connection check
}

// find asks the connected plugin whether the destinations exist, and the sources too if it supports that.
func (d *destinations) find(ctx context.Context, timeout time.Duration) {
	if d.connected.Finder == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	asked := slices.DeleteFunc(slices.Clone(d.fixed), func(f probe.Fixed) bool { return f.Source != nil && !d.connected.FindsSources })
	d.results = probe.Find(ctx, d.connected.Finder, asked)
}

// findUnread looks for undeclared topics that have messages but no consumer group. A publisher may
// have computed their names at run time, or published with SQL.
func (d *destinations) findUnread(ctx context.Context, h *host.Host, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if len(d.connected.Description.GetTools().GetGroups()) == 0 { // this transport has no consumer groups
		return
	}
	for _, q := range queue.Open(ctx, hostlink.Of(h).Brokers()).Queues {
		if q.Group == "" && !slices.ContainsFunc(d.fixed, func(f probe.Fixed) bool { return f.To.Name == q.Topic }) {
			d.unread = append(d.unread, q.Topic)
		}
	}
}

// addDestinations records a check for each source and destination. A missing one is a risk.
func (r *Report) addDestinations(results []probe.Result, format func(host.Finding) string) {
	seen := map[Check]bool{}
	add := func(c Check) {
		if seen[c] { // skip duplicates: a destination has one result for each use, such as retries and dead letters
			return
		}
		seen[c] = true
		if c.Risk {
			r.addRisk(c.Name, c.RiskName, c.Detail)
		} else {
			r.Checks = append(r.Checks, c)
		}
	}
	for _, result := range results {
		name, kind := destinationCheck, "missing:"+result.To.String()
		if result.Source != nil {
			name, kind = sourceCheck, "missing"
		}
		switch {
		case result.Missing, result.Doubtful, result.Refused:
			for _, u := range result.Uses {
				f := host.Finding{Endpoint: u.Endpoint, Subscription: u.Subscription, Option: u.Option, Places: u.Places, Message: result.Message, Fix: result.Fix}
				if result.Refused {
					r.Add(name, "", errors.New(format(f)))
					continue
				}
				c := Check{Name: name, Status: "warn", Detail: format(f)}
				if result.Missing {
					c.Risk, c.RiskName = true, riskName(u.Endpoint, u.Subscription, kind)
				}
				add(c)
			}
		case result.Err != nil:
			add(Check{Name: name, Status: "skip", Detail: result.To.String() + " was not checked: " + result.Err.Error()})
		default:
			add(Check{Name: name, Status: "ok", Detail: result.To.String() + " exists or will be created"})
		}
	}
}

func isMissingDestination(c Check) bool { return c.Name == destinationCheck && failsStrict(c) }

func isMissingSource(c Check) bool { return c.Name == sourceCheck && failsStrict(c) }
