// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host"
)

const (
	// maxListed bounds the stalls, and each endpoint's failing destinations, that get a line.
	maxListed = 10
	// longHandler is the running time from which a handler gets a line.
	longHandler = time.Minute
)

// reasonList collects one line for each problem of a host.
type reasonList struct {
	stalls []host.Stall // those that are listed
	lines  []string
}

// reasons returns the lines of /readyz. Stalls come first.
func reasons(h host.Health) []string {
	l := reasonList{stalls: h.Stalls[:min(len(h.Stalls), maxListed)], lines: []string{}}
	for _, s := range l.stalls {
		l.lines = append(l.lines, describeStall(s))
	}
	l.addCount(len(h.Stalls)-maxListed, "stalls that are not listed")
	if h.State != host.StateServing {
		l.add(fmt.Sprintf("host is %s", h.State), h.Reason)
	} else if h.Reason != "" {
		l.add(h.Reason)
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
	if !up {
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
		if up && s.Reason != "" { // otherwise it would repeat the endpoint's reason
			l.add(fmt.Sprintf("subscription %s on %s is %s", s.Name, e.Name, s.State), s.Reason)
		}
		if !s.OldestHandler.IsZero() && time.Since(s.OldestHandler) >= longHandler {
			l.add(fmt.Sprintf("a handler of %s on %s has been running for %s; the log names its message under L-SLOW", s.Name, e.Name, minutesSince(s.OldestHandler)))
		}
	}
}

// add adds a line with its details, unless a stall already says the same.
func (l *reasonList) add(line string, details ...string) {
	for _, d := range details {
		if d != "" {
			line += ": " + d
		}
	}
	if !slices.ContainsFunc(l.stalls, func(s host.Stall) bool { return strings.Contains(s.Reason, line) }) {
		l.lines = append(l.lines, line)
	}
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
	if s.WaitsFor != "destination" {
		where += ", waiting for the " + s.WaitsFor
	}
	return fmt.Sprintf("stalled for %s%s: %s", minutesSince(s.Since), where, s.Reason)
}

func minutesSince(t time.Time) string { return fmt.Sprintf("%d min", time.Since(t)/time.Minute) }
