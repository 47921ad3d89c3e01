// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/base/memlimit"
	"github.com/longshore-go/longshore/internal/text/term"
)

// WithMemoryBudget sets how many bytes of memory the host and its plugins should use together. The
// default, 0, means no budget. Package service defaults it to the container's memory limit, or else
// to GOMEMLIMIT times the number of processes.
//
// About 5% of the budget is for messages; the rest covers their copies, garbage and the
// processes themselves. With package service, that part grows to about 12% if GOMEMLIMIT times
// the number of processes fits in the budget.
//
// Once a second, the host divides the messages' part among the busy windows, stored retries, replays
// and outbox relays. Each can always take one more message beside its snoozed ones.
// A tight budget therefore slows a service down, but costs no message, attempt or order.
//
// The budget leaves a window alone if [Window] sets its bytes, or if its source drops its overflow,
// has no acks, or has an ack timeout that cannot be extended.
//
// Each plugin gets a Go memory limit, unless GOMEMLIMIT is set. The host never sets a limit on your
// own process. [Host.Explain] lists what the budget cannot bound.
func WithMemoryBudget(bytes int64) Option {
	return Option{name: "WithMemoryBudget", location: caller(), set: func(o *options) *problem {
		o.memoryBudget = new(max(bytes, 0))
		return atLeast(bytes, 0)
	}}
}

// chooseMemory sets the run's budget, and warns if the processes alone exceed it.
func (r *run) chooseMemory(ctx context.Context) []Finding {
	plugins := 0
	for _, e := range r.host.endpoints {
		if e.plugin.InProcess == nil {
			plugins++
		}
	}
	r.memory = memlimit.Choose(ctx, r.opts.memoryBudget, plugins)
	if r.memory.Total == 0 || r.memory.Total >= r.memory.Idle() {
		return nil
	}
	return []Finding{{
		Warning: true, Option: "WithMemoryBudget", Fix: "check the budget's unit, or give the service more memory",
		Message: fmt.Sprintf("the memory budget is %s, but the host and its plugins need about %s when idle", r.describeBudget(), term.Size(r.memory.Idle())),
	}}
}

// losesUnread reports whether the source could lose messages if the host read more slowly. If so, the
// memory budget does not limit the subscription's window or stored retries.
func (s *servedSubscription) losesUnread() bool {
	return s.dropsOverflow() || slices.ContainsFunc(s.profiles, func(c core.Capabilities) bool { return !hasAcks(c) })
}

// windowExemption returns why the budget leaves the subscription's window alone, or "".
func (s *servedSubscription) windowExemption() string {
	switch {
	case s.losesUnread():
		return "the source drops its overflow or has no acks"
	case s.config.window.bytes > 0:
		return "its size is set"
	case slices.ContainsFunc(s.profiles, func(c core.Capabilities) bool { return stream.AckTimeout(&c) > 0 }):
		// Prefetched messages would wait in the plugin instead, until the timeout cost them an attempt.
		return "the source has an ack timeout"
	default:
		return ""
	}
}

func (r *run) describeBudget() string {
	if r.memory.Source == "" {
		return term.Size(r.memory.Total)
	}
	return fmt.Sprintf("%s (%s)", term.Size(r.memory.Total), r.memory.Source)
}

// describeMemory returns the budget and what it cannot bound, or "" if there is no budget.
func (s *servedSubscription) describeMemory() string {
	r := s.endpoint.run
	if r.memory.Total == 0 {
		return ""
	}
	var unbounded []string
	if why := s.windowExemption(); why != "" {
		unbounded = append(unbounded, "this window ("+why+")")
	}
	switch {
	case !r.opts.journal.Exists():
		unbounded = append(unbounded, "retries that wait in memory")
	case s.losesUnread():
		unbounded = append(unbounded, "its due retries")
	}
	unbounded = append(unbounded, "the size of one message", "snoozed or stuck messages", "a circuit breaker's probes", "publishes", "the transport's prefetch")
	return fmt.Sprintf("a budget of %s for the host and its plugins; all subscriptions share %s of messages. It cannot bound %s or handlers' own memory",
		r.describeBudget(), term.Size(r.memory.Messages()), strings.Join(unbounded, ", "))
}
