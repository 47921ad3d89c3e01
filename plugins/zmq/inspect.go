// SPDX-License-Identifier: Apache-2.0

package zmq

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/zmq/settings"
)

// Inspect reports the capabilities of the subscription and of each destination, and
// rejects those that cannot work. It remembers the registrations, which decide the type
// of socket that Connect opens.
func (e *endpoint) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	e.registrations = slices.Clone(u.Registrations)
	var in pluginapi.Inspection
	for i := range u.Registrations {
		in.Registrations = append(in.Registrations, e.inspectRegistration(&u.Registrations[i], &u.Registrations[0]))
	}
	for i := range u.Destinations {
		in.Destinations = append(in.Destinations, e.inspectTarget(&u.Destinations[i], u.Registrations))
	}
	return in
}

// inspectRegistration reports the capabilities of r. Only the first registration may
// use the endpoint.
func (e *endpoint) inspectRegistration(r, first *pluginapi.Registration) pluginapi.RegistrationReport {
	report := pluginapi.RegistrationReport{Profiles: []core.Capabilities{e.capabilities(r.Name)}}
	report.SharedQueue = e.settings.Pattern != settings.PatternFanOut
	add := func(option, message, fix string) {
		report.Findings = append(report.Findings, pluginapi.Finding{Option: option, Message: message, Fix: fix})
	}
	if bad := checkName(r.Name); bad != nil {
		add("name", bad.message, bad.fix)
	}
	if r.ID != first.ID {
		add("name", fmt.Sprintf("subscription %s already reads endpoint %s, which %s, and %s would take its messages",
			displayName(first.Name), e.name, e.describe(), displayName(r.Name)),
			"use another endpoint, or handle all messages in one subscription")
	}
	if r.Batch && e.settings.Pattern == settings.PatternRPC {
		add("HandleBatch", fmt.Sprintf("requests to %s cannot be batched, because each requester waits for its reply", displayName(r.Name)),
			"handle them with Handle or HandleReply")
	}
	if prefix, ok := strings.CutSuffix(r.Name, "*"); ok && prefix != "" && e.settings.Pattern == settings.PatternFanOut {
		report.Findings = append(report.Findings, pluginapi.Finding{
			Warning: true, Option: "name", Fix: "write " + displayName(prefix) + ": subscription names are prefixes",
			Message: fmt.Sprintf("the * in %s is matched literally", displayName(r.Name)),
		})
	}
	return report
}

// capabilities returns the capabilities of a subscription. There are no acks. If a
// queue or fan-out endpoint binds, retry copies can be published to the subscription's
// own name. Messages are ordered only if the endpoint dials a single address.
func (e *endpoint) capabilities(name string) core.Capabilities {
	var c core.Capabilities
	if e.bind != nil && e.settings.Pattern != settings.PatternRPC {
		c.Address = name
	}
	if len(e.connect) == 1 {
		c.Order = core.OrderTotal
	}
	return c
}

// inspectTarget reports the capabilities of a destination and which subscriptions it
// loops back to.
func (e *endpoint) inspectTarget(t *pluginapi.Target, registrations []pluginapi.Registration) pluginapi.TargetReport {
	if len(registrations) == 0 {
		return e.inspectSendOnly(t)
	}
	var report pluginapi.TargetReport
	var firstRefusal *refusal
	routable := false
	for i := range registrations {
		r := &registrations[i]
		via, refused := e.routeFor(r.Name, t.Name)
		if refused != nil {
			firstRefusal = cmp.Or(firstRefusal, refused)
			continue
		}
		routable, report.Publishing = true, e.publishing(via)
		if via == routeLoopback {
			report.ReturnsTo = append(report.ReturnsTo, r.ID)
			if t.Name == r.Name {
				report.Exactly = append(report.Exactly, r.ID)
			}
		}
	}
	if !routable {
		report.Publishing = e.publishing(routePeers)
		report.Findings = []pluginapi.Finding{firstRefusal.finding()}
	}
	return report
}

// inspectSendOnly is inspectTarget for an endpoint without a subscription. An rpc
// endpoint can send requests but cannot publish. Inspect is not told which of the two
// an application will do, so an application's destination gets a warning instead of an
// error.
func (e *endpoint) inspectSendOnly(t *pluginapi.Target) pluginapi.TargetReport {
	via, refused := e.routeFor("", t.Name)
	report := pluginapi.TargetReport{Publishing: e.publishing(via)}
	switch {
	case refused != nil:
		report.Findings = []pluginapi.Finding{refused.finding()}
	case via == routeRequest:
		f := requestsOnlyRefusal(t.Name).finding()
		f.Warning = t.Purpose == pluginapi.PurposeApplication
		report.Findings = []pluginapi.Finding{f}
	}
	return report
}

// requestsOnlyRefusal returns the refusal for a publish on an endpoint that sends only
// requests.
func requestsOnlyRefusal(name string) *refusal {
	return &refusal{
		displayName(name) + " is on an rpc endpoint, which sends requests only",
		"use Request, or a queue endpoint",
	}
}

func (r *refusal) finding() pluginapi.Finding {
	return pluginapi.Finding{Option: "name", Message: r.message, Fix: r.fix}
}
