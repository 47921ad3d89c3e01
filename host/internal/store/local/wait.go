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
	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// probePatience is how long a group waits for results from its claimed entries before it doubles its
	// limit anyway. Until then the probe runs alone, in case it breaks the connection.
	probePatience = 10 * time.Second
	// probeSpacing limits a subscription to 25 failed probes a second, however many destinations fail.
	probeSpacing = 40 * time.Millisecond
	// If entries wait for more than manyFailing destinations, the failing ones back off by their age.
	manyFailing = 100
	// justFailed is the age up to which a failing destination is tried before older ones.
	justFailed = 30 * time.Second
	// maxSorted is how many destinations the rate of probes can try within the longest backoff.
	maxSorted = int(backoff.MaxByAge / probeSpacing)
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
	since    time.Time     // when the group began, or when one of its entries last finished
	// sorting, if set, is the time since which every probe has left for its own topic's group, because that topic's
	// quota is full. The next entries are probes too, so that each full topic does not cost the others a quotaDelay.
	sorting time.Time
	// needsWorkers means that the latest claimed entry must run its handler again. Stored publishes need not.
	needsWorkers bool

	quickest time.Duration // the shortest time from a claim to the confirmation of its publishes
	lag      time.Duration // how much longer than that the latest confirmation took

	// An entry is first written, then unclaimed, and then unsent until its publishes reach the window.
	writing   int          // queued writes that put an entry in the group
	unclaimed bool         // the journal has an entry to claim
	unsent    atomic.Int64 // claimed entries that have not started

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

// HasSpool reports whether the spool has unclaimed entries, or is about to. q may be nil.
func (q *Queue) HasSpool() bool {
	if q == nil {
		return false
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	if g := q.groups[stored.Spool()]; g != nil {
		return g.writing > 0 || g.unclaimed
	}
	return waitFor(&q.stats, stored.Spool()).Ready
}

// Spooled returns how many entries the spool has, including the claimed ones. q may be nil.
func (q *Queue) Spooled() int { return Awaiting(new(q.Stats()), stored.Spool()) }

// isSpool reports whether the group's entries wait only for a worker, and so need no probes. g may be nil.
func (g *waitGroup) isSpool() bool { return g != nil && g.awaits == stored.Spool() }

// group returns the group of a destination, or nil for the zero Destination. The caller holds the lock.
func (q *Queue) group(to core.Destination) *waitGroup {
	if !to.IsZero() && q.groups[to] == nil {
		q.groups[to] = &waitGroup{awaits: to, limit: 1, since: time.Now(), quickest: math.MaxInt64}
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
	l.Unsent, l.Spooled = &g.unsent, g.isSpool()
	if l.JustAdded { // the group has not admitted this entry, so it must not use up the limit
		g.grow(1, time.Now())
	}
	if l.Backlog && !g.failing { // new messages wait until all of a backlog is claimed, so do not wait for results
		g.grow(2, time.Now())
	}
	// An entry that is claimed right after a refusal says nothing about its topic, because the quota is still full.
	rested := time.Since(g.returned) >= g.rest
	l.Probe = g.probing() && rested || !g.sorting.IsZero()
	g.needsWorkers = l.Past.Publishes.Empty()
}

// probing reports whether an entry has had to wait again, and none has succeeded since.
func (g *waitGroup) probing() bool { return g.limit == 1 && !g.returned.IsZero() }

// sortsSlowly reports whether a probe that finds another full topic must delay the next one. It must at first, in
// case one quota covers all topics and is about to be renewed. Later, that would only keep a topic that has
// just failed behind all the full ones. g may be nil.
func (g *waitGroup) sortsSlowly(groups int, now time.Time) bool {
	return g == nil || g.sorting.IsZero() || now.Sub(g.sorting) < 2*quotaDelay || groups >= maxSorted
}

// noteResult ends the claim of an entry, and adjusts the limit to its result. slowly means that the entry is the
// first to wait in the group that it joins, and that g sorts slowly. g may be nil.
func (g *waitGroup) noteResult(e *localretry.Entry, l *stream.Local, w *write, slowly bool, now time.Time) {
	if g == nil {
		return
	}
	g.entries--
	g.bytes -= int64(e.Message.Size())
	l.MarkSent()
	if w.op == opRelease {
		return
	}
	if w.op == opRemove {
		g.since = now
	}
	returns := w.entry.Awaits == g.awaits
	sorted := l.Probe && l.Past.OverQuota && !returns
	if sorted {
		g.sorting = clock.Earliest(g.sorting, now)
	} else {
		g.sorting = time.Time{}
	}
	switch {
	case returns && l.Past.OverQuota:
		g.restart(quotaDelay, now)
	case returns:
		g.restart(0, now)
	case sorted && slowly:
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
func (g *waitGroup) due(probeDelay time.Duration, byAge bool, now time.Time) time.Time {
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
	if g.failing && byAge {
		probeDelay = max(probeDelay, backoff.ByAge(g.returned.Sub(g.since)))
	}
	return g.returned.Add(max(probeDelay, g.rest))
}

// dueGroups returns the destinations whose waiting entries may be claimed now, and when the next other one is due.
func (q *Queue) dueGroups(s *localretry.Stats, now time.Time) (due []*waitGroup, next time.Time) {
	var probes []*waitGroup
	// Iterate backward, so that a topic's own group precedes its endpoint's group, which has the topic's newer entries.
	waits := stored.Waits(*s)
	for _, w := range slices.Backward(waits) {
		if !w.Ready {
			continue
		}
		probeDelay := q.Target.ProbeDelay(w.Awaits)
		q.f.mu.Lock()
		g := q.group(w.Awaits)
		switch at := g.due(probeDelay, len(waits) > manyFailing, now); {
		case at.After(now):
			next = clock.Earliest(next, at)
		case g.failing && g.entries < g.limit:
			probes = append(probes, g)
		default:
			due = append(due, g)
		}
		q.f.mu.Unlock()
	}
	return append(q.chooseProbes(probes, now), due...), next
}

// chooseProbes returns as many of the failing destinations as the rate of probes allows. Those that have just
// failed go first, and the others take turns. The rest wait for a later round.
func (q *Queue) chooseProbes(due []*waitGroup, now time.Time) []*waitGroup {
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	age := func(g *waitGroup) time.Duration { return min(now.Sub(g.since), justFailed) }
	slices.SortFunc(due, func(a, b *waitGroup) int {
		return cmp.Or(cmp.Compare(age(a), age(b)), a.returned.Compare(b.returned))
	})
	return due[:q.probes.take(len(due), now)]
}

// probeRate allows a probe every probeSpacing, and manyFailing at once after a quiet time.
type probeRate struct{ used time.Time }

// take returns how many of n probes may start now.
func (r *probeRate) take(n int, now time.Time) int {
	if earliest := now.Add(-manyFailing * probeSpacing); r.used.Before(earliest) {
		r.used = earliest
	}
	n = min(n, int(now.Sub(r.used)/probeSpacing))
	r.used = r.used.Add(time.Duration(n) * probeSpacing)
	return n
}

// succeeded allows two more probes, so that topics that recover together are not tried 25 at a time.
func (r *probeRate) succeeded() { r.used = r.used.Add(-2 * probeSpacing) }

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
