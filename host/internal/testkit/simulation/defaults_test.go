// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
)

// defaultsShare is the share of seeds that use the default durations throughout. Such seeds take
// several times as much CPU time.
const defaultsShare = 0.08

// The checks need these copies of package host's unexported defaults.
const (
	defaultAttempts     = 10
	defaultFirstDelay   = time.Second
	defaultLongestDelay = 5 * time.Minute
)

// The default timeouts of a Kafka group.
const (
	defaultSession  = 45 * time.Second
	defaultHandover = 50 * time.Second
)

// drawDefaults returns a service that leaves every duration at its default.
func drawDefaults(d dice) config {
	c := config{
		Defaults: true, Identities: true, Route: "default", DeadLetters: "store", Backoff: defaultFirstDelay,
		Source:      pick(d.of("source"), "postgres", "postgres", "postgres", "kafka", pick(d.of("other"), "pulled", "sqs", "rabbitmq", "mqtt", "file")),
		Journal:     pick(d.of("journal"), "shared", "shared", "alone"),
		Replicas:    pick(d.of("replicas"), 1, 1, 2),
		MaxAttempts: pick(d.of("attempts"), 3, defaultAttempts),
		Order:       pick(d.of("order"), "keep", "keep", "by-key", "none"),
		Workers:     pick(d.of("workers"), 1, 4, 16),
		Output:      pick(d.of("output"), "none", "none", "none", "publish"),
		rareRules: rareRules{
			Special: "none", Routing: "none", Undecodable: "default",
			Breaker: d.of("breaker").chance(0.4),
			KeyFunc: d.of("key func").chance(0.3),
		},
	}
	if c.source().group {
		c.Session, c.Handover = defaultSession, defaultHandover
	}
	if c.source().single || c.Journal == "alone" {
		c.Replicas = 1
	}
	if c.Breaker && d.of("free probes").chance(0.6) { // with one replica and no KeepOrder, any message can be a probe
		c.Order, c.Replicas = pick(d.of("order"), "by-key", "none"), 1
	}
	c.Inbox = c.Journal == "shared" && d.of("inbox").chance(0.2)
	return c
}

// circuit returns the settings of the circuit breaker.
func (c config) circuit() host.Circuit {
	if c.Defaults {
		return host.Circuit{}
	}
	return host.Circuit{Of: 4, Pause: 500 * time.Millisecond, Longest: longestCircuitPause}
}

// longestDelay returns how long a message may wait after an attempt that has failed or snoozed.
func (c config) longestDelay(attempt int) time.Duration {
	delay := longestBackoff
	if c.DefaultBackoff {
		delay = min(defaultFirstDelay<<min(attempt, defaultAttempts), defaultLongestDelay)
	}
	if s := c.source(); s.Unsettled == core.UnsettledOnTimeout && s.Requeue == core.RequeueNone {
		return max(delay, s.MaxHold) // the source cannot requeue, so it redelivers only at the ack timeout
	}
	return delay
}

// drawEverydayPlan returns a plan with a backlog of quick messages, and faults longer than the default timeouts.
func drawEverydayPlan(d dice, c config) plan {
	p := plan{messages: c.drawMessages(d.of("messages")), joins: make([]time.Duration, c.Replicas)}
	p.load = load{
		Longest:        pick(d.of("longest"), time.Millisecond, time.Millisecond, 30*time.Millisecond),
		Failures:       pick(d.of("failures"), 0, 0, 0.05),
		JournalLatency: 2 * time.Millisecond,
	}
	kind := pick(d.of("kind"), hang, hang, pause, outage, outage, restart, pick(d.of("any"), c.faultKinds()...))
	switch {
	case c.Breaker && d.of("trips").chance(0.8):
		kind = dependency
	case c.locksKeys() && d.of("restarts").chance(0.5): // a short outage, which ends while prefetched messages still wait
		kind, p.load.Longest = outage, 300*time.Millisecond
	}
	at := backlogTime
	for i := range d.of("faults").between(1, 3) {
		d := d.of("fault").at(i)
		f := p.drawFault(d, kind, c)
		f.at = at
		if !slices.Contains(journalFaults, kind) {
			f.trigger, f.skips = handlerCall, d.of("skips").between(0, len(p.messages)/3)
		}
		switch {
		case kind == dependency:
			f.length = d.of("length").duration(5*time.Minute, 30*time.Minute)
		case kind == hang, kind == pause, d.of("outlasts").chance(0.4):
			f.length = d.of("length").duration(28*time.Second, 2*time.Minute)
		default:
			f.length = d.of("length").duration(300*time.Millisecond, 5*time.Second)
		}
		p.faults = append(p.faults, f)
		at += f.length
		if kind == dependency || d.of("changes").chance(0.3) {
			kind = pick(d.of("next"), hang, pause, outage, restart)
		}
	}
	return p
}
