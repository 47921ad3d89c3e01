// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/host/internal/health/stall"
)

const (
	// maxListed is the most stalls that /readyz lists, and also the most failing destinations per endpoint, and
	// the most names in a notice.
	maxListed = 10
	// longHandler is how long a handler must have been running before it is listed.
	longHandler = time.Minute
)

// reasonList collects one line for each problem of a host.
type reasonList struct {
	hidden redaction
	stalls []host.Stall // the stalls that are already reported in lines
	lines  []string
}

// reasons returns the lines of /readyz. Stalls come first.
func reasons(h host.Health, hidden redaction) []string {
	l := reasonList{hidden: hidden, stalls: h.Stalls[:min(len(h.Stalls), maxListed)], lines: []string{}}
	for _, s := range l.stalls {
		l.add(describeStall(s), s.Reason)
	}
	l.addCount(len(h.Stalls)-maxListed, "stalls that are not listed")
	switch {
	case h.State != host.StateServing:
		l.add(fmt.Sprintf("host is %s", h.State), h.Reason)
	case h.Reason == "":
	case !hidden.has(hideErrors):
		l.add(h.Reason)
	case h.CountsStale:
		l.add("journal failed", h.Reason)
	default:
		l.add("a subscription has no room for retries", h.Reason)
	}
	for _, e := range h.Endpoints {
		l.addEndpoint(&e)
	}
	l.addCount(h.Parked, "stored messages that could not be published, and will be tried again")
	l.addCount(h.Orphaned, "stored messages whose endpoint or subscription is not configured or is lost")
	return l.lines
}

func (l *reasonList) addEndpoint(e *host.EndpointHealth) {
	up := e.State == host.EndpointUp
	if !up && (e.Panic != "" || !l.awaitsBroker(e.Name, "")) {
		l.add(fmt.Sprintf("endpoint %s is %s", e.Name, e.State), e.Reason, e.Panic)
	}
	failing := slices.DeleteFunc(slices.Clone(e.Failing), func(d host.FailingDestination) bool {
		return slices.ContainsFunc(l.stalls, func(s host.Stall) bool { return s.Endpoint == e.Name && s.Destination == d.Name })
	})
	for _, d := range failing[:min(len(failing), maxListed)] {
		line := fmt.Sprintf("destination %s on %s is failing", d.Name, e.Name)
		if d.Waiting > 0 {
			line += fmt.Sprintf(", with %d waiting", d.Waiting)
		}
		l.add(line, d.Reason)
	}
	l.addCount(len(failing)-maxListed, "failing destinations on "+e.Name+" that are not listed")
	for _, s := range e.Subscriptions {
		// Skip a subscription whose problem is already listed for its endpoint, or as a stall.
		if up && s.Reason != "" && (s.State != host.SubscriptionDown || !l.awaitsBroker(e.Name, s.Name)) {
			l.add(fmt.Sprintf("subscription %s on %s is %s", s.Name, e.Name, s.State), s.Reason)
		}
		if s.Problem == string(diagnosis.HandlerDown) { // without the error, which is the command's own output
			l.add(fmt.Sprintf("the command of %s on %s cannot start", s.Name, e.Name))
		}
		if !s.OldestHandler.IsZero() && time.Since(s.OldestHandler) >= longHandler {
			l.add(fmt.Sprintf("a handler of %s on %s has been running for %s; the log names its message under L-SLOW", s.Name, e.Name, minutesSince(s.OldestHandler)))
		}
	}
}

// awaitsBroker reports whether an endpoint or subscription is already listed as stalled, waiting for its broker.
func (l *reasonList) awaitsBroker(endpoint, subscription string) bool {
	return slices.ContainsFunc(l.stalls, func(s host.Stall) bool {
		return s.WaitsFor == stall.Broker && s.Endpoint == endpoint && s.Subscription == subscription && s.Destination == ""
	})
}

// add adds a line. Pass any error text in details, so that it can be redacted.
func (l *reasonList) add(line string, details ...string) {
	details = slices.DeleteFunc(details, func(d string) bool { return d == "" })
	if len(details) > 0 && l.hidden.has(hideErrors) {
		details = []string{redactedText}
	}
	l.lines = append(l.lines, strings.Join(append([]string{line}, details...), ": "))
}

func (l *reasonList) addCount(n int, of string) {
	if n > 0 {
		l.lines = append(l.lines, fmt.Sprintf("%s: %d", of, n))
	}
}

func describeStall(s host.Stall) string {
	var where string
	switch {
	case s.Destination != "":
		where = fmt.Sprintf(" at destination %s on %s", s.Destination, s.Endpoint)
	case s.Subscription != "":
		where = fmt.Sprintf(" at subscription %s on %s", s.Subscription, s.Endpoint)
	case s.Endpoint != "":
		where = " at endpoint " + s.Endpoint
	}
	if s.WaitsFor != stall.Destination {
		where += ", waiting for the " + s.WaitsFor
	}
	return fmt.Sprintf("stalled for %s%s", minutesSince(s.Since), where)
}

func minutesSince(t time.Time) string { return fmt.Sprintf("%d min", time.Since(t)/time.Minute) }
