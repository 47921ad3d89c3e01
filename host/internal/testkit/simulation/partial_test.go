// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"fmt"
	"time"
)

// A partial fault stops only one replica or a few workers, for minutes. Messages keep arriving meanwhile, and
// the rest of the service must run them.

const (
	// partialShare is the share of seeds that make another run with a partial fault.
	partialShare = 0.06
	// hugePayload is the padding of the messages whose handlers hang. A window holds only nine of them.
	hugePayload = 900_000
	// burstGap is the time between two bursts of messages. It is long enough for a wait to exceed resumeTime.
	burstGap = 3 * resumeTime
)

func hasPartialFault(d dice) bool { return d.of("has partial fault").chance(partialShare) }

// drawPartialConfig returns a service in which one replica's dependency fails, or a few handlers hang.
func drawPartialConfig(d dice) config {
	c := drawDefaults(d)
	c.Journal, c.Inbox, c.Output = "shared", false, "none"
	c.Partial = pick(d.of("partial"), dependency, dependency, largeHang)
	if c.Partial == dependency {
		c.Source = pick(d.of("shared source"), "postgres", "postgres", "postgres", "postgres", "kafka", "sqs", "rabbitmq")
		c.Order = pick(d.of("order"), "keep", "keep", "by-key", "none")
		c.Replicas, c.Breaker = pick(d.of("replicas"), 2, 2, 3), true
	} else {
		c.Workers, c.Breaker = pick(d.of("workers"), 1, 16, 16, 16), false
		c.Budget = pick[int64](d.of("budget"), 64<<20, 64<<20, 128<<20)
	}
	c.Session, c.Handover = 0, 0
	if c.source().group {
		c.Session, c.Handover = defaultSession, defaultHandover
	}
	return c
}

func drawPartialPlan(d dice, c config) plan {
	f := fault{kind: c.Partial, at: backlogTime, length: d.of("length").duration(5*time.Minute, 8*time.Minute), replica: everyReplica}
	if f.kind == dependency && !d.of("everywhere").chance(0.15) { // if all replicas fail, messages are left for their probes to choose from
		f.replica = d.of("replica").between(0, c.Replicas-1)
	}
	p := plan{faults: []fault{f}, joins: make([]time.Duration, c.Replicas)}
	p.load = load{Longest: pick(d.of("longest"), time.Millisecond, 30*time.Millisecond), JournalLatency: 2 * time.Millisecond}
	versions := make(map[int]int)
	add := func(at time.Duration, key, padding int) {
		versions[key]++
		p.messages = append(p.messages, message{
			at: at + time.Duration(len(p.messages)), offset: len(p.messages), kind: placed, padding: padding,
			key: string(rune('a' + key)), version: versions[key], partition: fmt.Sprint("p", key%4),
		})
	}
	const keys = 26
	// The first burst is large enough to open a circuit.
	for i := range 80 {
		add(f.at+time.Second, d.of("backlog key").at(i).between(0, keys-1), 0)
	}
	if f.kind == largeHang {
		for key := range d.of("hung").between(4, 7) {
			add(f.at+2*time.Second, key, hugePayload)
		}
	}
	for at := f.at + burstGap; at < f.at+f.length; at += burstGap {
		b := d.of("burst").at(int(at))
		jitter := time.Duration(b.of("jitter").fraction() * float64(time.Second)) // so that no replica always polls first
		for i := range b.between(2, 6) {
			add(at+jitter, b.at(i).between(0, keys-1), 0)
		}
	}
	return p
}
