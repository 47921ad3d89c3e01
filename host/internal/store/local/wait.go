// SPDX-License-Identifier: Apache-2.0

package local

import (
	"maps"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// probePatience is how long a group waits for results from its claimed entries before it doubles its
// limit anyway. Until then the probe runs alone, in case it breaks the connection.
const probePatience = 10 * time.Second

// waitGroup paces the claims of the entries that wait for one destination. It starts with the oldest
// entry alone, as a probe. Each entry that leaves the group admits two more, and an entry that has to wait
// again resets the limit to one. The feeder's lock guards it.
type waitGroup struct {
	awaits core.Destination
	usage
	failing  bool      // the destination is failing
	limit    int       // the most entries that may be claimed at once
	grown    time.Time // when the limit last changed
	returned time.Time // when an entry last had to wait again
}

// usage is a number of claimed entries, with the total size of their messages.
type usage struct {
	entries int
	bytes   int64
}

// noteClaim counts a claimed entry. g may be nil.
func (g *waitGroup) noteClaim(e *localretry.Entry, past *stream.Past) {
	if g == nil {
		return
	}
	g.entries++
	g.bytes += int64(e.Message.Size())
	if !g.failing && past.Publishes.InFlight() { // the entry only waits for an earlier publish's receipt, so allow another claim
		g.grow(1, time.Now())
	}
}

// noteResult ends the claim of an entry, and adjusts the limit to its result. g may be nil.
func (g *waitGroup) noteResult(e *localretry.Entry, w *write, now time.Time) {
	if g == nil {
		return
	}
	g.entries--
	g.bytes -= int64(e.Message.Size())
	switch {
	case w.op == opRelease:
	case w.op == opReschedule && w.entry.Awaits == g.awaits:
		g.limit, g.returned = 1, now
	default:
		g.grow(1, now)
	}
}

func (g *waitGroup) grow(n int, now time.Time) { g.limit, g.grown = min(g.limit+n, maxClaimed), now }

// room returns how many of the destination's waiting entries may be claimed now. All destinations share half
// of the subscription's limits, so that a slow link leaves room for other retries.
//
// The argument budgeted is the subscription's share of the memory budget. Waiting bytes do not count against it.
func (g *waitGroup) room(groups int, budgeted, waiting int64) usage {
	parts := 2 * groups
	bytes := min(max(budgeted/int64(parts), 1)+waiting, int64(maxBytes/parts))
	return usage{min(g.limit, max(maxClaimed/parts, 1)) - g.entries, bytes - g.bytes}
}

// groupBytes returns the size of the claimed entries that wait for a destination. The caller holds the lock.
func (q *Queue) groupBytes() (n int64) {
	for _, g := range q.groups {
		n += g.bytes
	}
	return n
}

// due returns when the destination's waiting entries may be claimed. probeDelay is the result of Target.ProbeDelay.
func (g *waitGroup) due(probeDelay time.Duration, now time.Time) time.Time {
	g.failing = probeDelay > 0
	switch {
	case g.entries == 0 || g.failing:
		g.grown = now
	case now.Sub(g.grown) >= probePatience:
		g.grow(g.limit, now)
	}
	return g.returned.Add(probeDelay)
}

// dueGroups returns the destinations whose waiting entries may be claimed now, and when the next other one is due.
func (q *Queue) dueGroups(s *localretry.Stats, now time.Time) (due []*waitGroup, next time.Time) {
	// Iterate backward, so that a topic's own group precedes its endpoint's group, which has the topic's newer entries.
	for _, w := range slices.Backward(stored.Waits(*s)) {
		if !w.Ready {
			continue
		}
		if q.groups[w.Awaits] == nil {
			q.groups[w.Awaits] = &waitGroup{awaits: w.Awaits, limit: 1}
		}
		g, probeDelay := q.groups[w.Awaits], q.Target.ProbeDelay(w.Awaits)
		q.f.mu.Lock()
		at := g.due(probeDelay, now)
		q.f.mu.Unlock()
		if at.After(now) {
			next = clock.Earliest(next, at)
		} else {
			due = append(due, g)
		}
	}
	return due, next
}

// forgetGroups forgets the destinations that no entry waits for. The caller holds the lock.
func (q *Queue) forgetGroups() {
	maps.DeleteFunc(q.groups, func(to core.Destination, _ *waitGroup) bool { return Awaiting(&q.stats, to) == 0 })
}

// Awaiting returns how many entries wait for a destination. It is 0 if the journal does not record that.
func Awaiting(s *localretry.Stats, to core.Destination) int {
	for _, w := range stored.Waits(*s) {
		if w.Awaits == to {
			return w.Entries
		}
	}
	return 0
}

// claimable reports whether the subscription has entries that a claim returns now or later.
func claimable(s *localretry.Stats) bool {
	return !s.NextDue.IsZero() || slices.ContainsFunc(stored.Waits(*s), func(w localretry.Wait) bool { return w.Ready })
}
