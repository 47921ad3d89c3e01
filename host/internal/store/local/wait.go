// SPDX-License-Identifier: Apache-2.0

package local

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// probePatience is how long a group waits for results from its claimed entries before it doubles its
	// limit anyway. Until then the probe runs alone, in case it breaks the connection.
	probePatience = 10 * time.Second
	// probeSpacing limits a subscription to 25 probes a second, however many destinations fail.
	probeSpacing = 40 * time.Millisecond
	// quotaDelay is the least time from a full quota's refusal to the next probe. Most quotas count per second.
	quotaDelay = time.Second
	// writePatience is how long a group's writes may go without a commit before the journal counts as hung.
	writePatience = time.Second
	// A group's limit stops growing while its receipts take maxLag longer than its quickest one. More publishes
	// would only queue on the link, and shutdown must wait for all of them. The limit can always reach laggingLimit.
	maxLag       = 5 * time.Second
	laggingLimit = 64
)

// Unsent says how many of the entries that wait for a destination have yet to reach its publish window.
type Unsent uint8

// The values of Unsent.
const (
	NoneUnsent Unsent = iota
	FewUnsent         // the claims keep up, so only the latest entries are left
	ManyUnsent
)

// waitGroup paces the claims of the entries that wait for one destination. It starts with the oldest
// entry alone, as a probe. Each entry that leaves the group admits two more, and an entry that has to wait
// again resets the limit to one. The feeder's lock guards it.
type waitGroup struct {
	awaits core.Destination
	usage
	failing  bool          // the destination is failing
	limit    int           // the most entries that may be claimed at once
	grown    time.Time     // when the limit last changed
	returned time.Time     // when an entry last had to wait again
	rest     time.Duration // the least time from then to the next probe
	// sorting means that the latest probe has left for its own topic's group, because that topic's quota is full.
	// The next entries are probes too, so that each full topic does not cost the others a quotaDelay.
	sorting bool

	quickest time.Duration // the shortest time from a claim to the confirmation of its publishes
	lag      time.Duration // how much longer than that the latest confirmation took

	// An entry is first written, then unclaimed, and then unsent until its publishes reach the window.
	writing   int          // queued writes that put an entry in the group
	unclaimed bool         // the journal has an entry to claim
	unsent    atomic.Int64 // claimed entries that wait for a worker

	written time.Time // when one of those writes was last committed, or when the first was queued

	// caughtUp means that the latest claim, or the stats, left no entry behind. Unlike unclaimed, it ignores later writes.
	caughtUp bool
}

// usage is a number of claimed entries, with the total size of their messages.
type usage struct {
	entries int
	bytes   int64
}

// Unsent reports whether a new publish to a destination must wait for stored ones, so as not to overtake them.
// It must not while the journal fails or hangs, because the source would drop messages meanwhile.
func (q *Queue) Unsent(to core.Destination) Unsent {
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	switch g := q.groups[to]; {
	case g == nil, g.writing == 0 && !g.unclaimed && g.unsent.Load() == 0:
		return NoneUnsent
	case q.f.health.Err() != nil, g.writing > 0 && time.Since(g.written) >= writePatience:
		return NoneUnsent
	case g.caughtUp:
		return FewUnsent
	}
	return ManyUnsent
}

// group returns the group of a destination, or nil for the zero Destination. The caller holds the lock.
func (q *Queue) group(to core.Destination) *waitGroup {
	if !to.IsZero() && q.groups[to] == nil {
		q.groups[to] = &waitGroup{awaits: to, limit: 1, quickest: math.MaxInt64}
	}
	return q.groups[to]
}

// noteQueued counts a write that puts an entry in the group. g may be nil.
func (g *waitGroup) noteQueued() {
	if g == nil {
		return
	}
	if g.writing == 0 {
		g.written = time.Now()
	}
	g.writing++
}

// noteClaim counts a claimed entry. g may be nil.
func (g *waitGroup) noteClaim(e *localretry.Entry, l *stream.Local) {
	if g == nil {
		return
	}
	g.entries++
	g.bytes += int64(e.Message.Size())
	g.unsent.Add(1)
	l.Unsent = &g.unsent
	if l.JustAdded { // the group has not admitted this entry, so it must not use up the limit
		g.grow(1, time.Now())
	}
	l.Probe = g.probing() || g.sorting
}

// probing reports whether an entry has had to wait again, and none has succeeded since.
func (g *waitGroup) probing() bool { return g.limit == 1 && !g.returned.IsZero() }

// noteResult ends the claim of an entry, and adjusts the limit to its result. newGroup means that the entry is the
// first to wait in the group that it joins. g may be nil.
func (g *waitGroup) noteResult(e *localretry.Entry, l *stream.Local, w *write, newGroup bool, now time.Time) {
	if g == nil {
		return
	}
	g.entries--
	g.bytes -= int64(e.Message.Size())
	l.MarkSent()
	if w.op == opRelease {
		return
	}
	returns := w.entry.Awaits == g.awaits
	g.sorting = l.Probe && l.Past.OverQuota && !returns
	switch {
	case returns && l.Past.OverQuota:
		g.restart(quotaDelay, now)
	case returns:
		g.restart(0, now)
	case g.sorting && newGroup:
		g.restart(probeSpacing, now)
	case l.JustAdded: // undo noteClaim's increase
		g.limit, g.grown = max(g.limit-1, 1), now
	case g.lag >= maxLag && g.limit >= laggingLimit:
		g.grow(0, now) // the group gets results, so probePatience must not double its limit
	default:
		g.grow(1, now)
	}
}

// noteDuration records how long an entry was claimed, if that was only to send its publishes. g may be nil.
func (g *waitGroup) noteDuration(l *stream.Local, took time.Duration) {
	if g == nil {
		return
	}
	g.lag = 0
	if l.Verdict.Kind == core.VerdictAck && !l.Past.Publishes.Empty() {
		g.quickest = min(g.quickest, took)
		g.lag = took - g.quickest
	}
}

// restart goes back to one probe, which is claimed after rest at the earliest.
func (g *waitGroup) restart(rest time.Duration, now time.Time) {
	g.limit, g.returned, g.rest = 1, now, rest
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
	if probeDelay > 0 && !g.failing && g.entries == 0 { // no claimed entry can fail and reset the limit
		g.limit = 1
	}
	g.failing = probeDelay > 0
	switch {
	case g.entries == 0 || g.failing:
		g.grown = now
	case now.Sub(g.grown) >= probePatience:
		g.grow(g.limit, now)
	}
	return g.returned.Add(max(probeDelay, g.rest))
}

// dueGroups returns the destinations whose waiting entries may be claimed now, and when the next other one is due.
func (q *Queue) dueGroups(s *localretry.Stats, now time.Time) (due []*waitGroup, next time.Time) {
	// Iterate backward, so that a topic's own group precedes its endpoint's group, which has the topic's newer entries.
	waits := stored.Waits(*s)
	for _, w := range slices.Backward(waits) {
		if !w.Ready {
			continue
		}
		probeDelay := q.Target.ProbeDelay(w.Awaits)
		if probeDelay > 0 {
			probeDelay = max(probeDelay, time.Duration(len(waits))*probeSpacing)
		}
		q.f.mu.Lock()
		g := q.group(w.Awaits)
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

// updateGroups applies new stats, and forgets the destinations that no entry waits for. The caller holds the lock.
func (q *Queue) updateGroups() {
	maps.DeleteFunc(q.groups, func(to core.Destination, g *waitGroup) bool {
		w := waitFor(&q.stats, to)
		g.unclaimed = w.Ready
		g.caughtUp = g.caughtUp || !w.Ready
		return w.Entries+g.entries+g.writing == 0
	})
}

// Awaiting returns how many entries wait for a destination. It is 0 if the journal does not record that.
func Awaiting(s *localretry.Stats, to core.Destination) int { return waitFor(s, to).Entries }

func waitFor(s *localretry.Stats, to core.Destination) localretry.Wait {
	waits := stored.Waits(*s)
	i, found := slices.BinarySearchFunc(waits, to, func(w localretry.Wait, to core.Destination) int {
		return cmp.Or(cmp.Compare(w.Awaits.Endpoint, to.Endpoint), cmp.Compare(w.Awaits.Name, to.Name))
	})
	if !found {
		return localretry.Wait{}
	}
	return waits[i]
}

// claimable reports whether the subscription has entries that a claim returns now or later.
func claimable(s *localretry.Stats) bool {
	return !s.NextDue.IsZero() || slices.ContainsFunc(stored.Waits(*s), func(w localretry.Wait) bool { return w.Ready })
}
