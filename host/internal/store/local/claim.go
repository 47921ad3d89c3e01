// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// maxClaimed and maxBytes limit the claimed entries of one subscription. After a crash, that
	// many messages may run again.
	maxClaimed = 2048
	maxBytes   = 16 << 20
	// busyPace is the number of entries per ReadAhead at which a subscription counts as busy.
	// Its claims then wait for batch.Linger, so that each one returns more entries.
	busyPace = 16
	// leftDelay is the delay before an entry runs again after its handler has left it unsettled.
	leftDelay = 5 * time.Second
)

// Target is the subscription that a queue feeds.
type Target struct {
	*stream.Injector
	// Capacity is how many messages the workers handle at a time.
	Capacity int
	// Queued returns how many claimed entries wait for a worker, and whether more may be claimed.
	// None may during a pause, for example.
	Queued func() (n int, mayClaim bool)
	// Spooled returns how many claimed entries of the spool wait for a worker.
	Spooled func() int
	// RoundEnded is called after each round of writes and claims. works is false if nothing can be stored or claimed.
	RoundEnded func(works bool)
	// Answered is called when a Lookup is done, with the time that its first key has waited.
	Answered func(waited time.Duration)
	// ProbeDelay returns the time between two tries of a failing destination, or 0 if it works.
	ProbeDelay func(core.Destination) time.Duration
}

// feed claims and injects as many due entries as the subscription has room for. It returns how
// long to wait before the next call.
func (q *Queue) feed(ctx context.Context, s *localretry.Stats) (time.Duration, error) {
	q.busy = false
	now := time.Now()
	if wait := q.nextClaim.Sub(now); wait > 0 && !q.claimFailed {
		return wait, nil
	}
	groups, next := q.dueGroups(s, now)
	sharing := len(groups)
	if q.claimFailed || !s.NextDue.IsZero() && !s.NextDue.After(now) {
		groups = append(groups, nil) // a nil group claims the entries that wait for no destination
	} else {
		next = clock.Earliest(next, s.NextDue)
	}
	wait := clock.Earliest(next, now.Add(batch.PollInterval)).Sub(now)
	if len(groups) == 0 {
		return wait, nil
	}
	queued, mayClaim := q.Target.Queued() // read once, so that each group gets the same room
	q.setStarved(true)                    // set before claiming, so that an entry that finishes meanwhile wakes the feeder
	if !mayClaim {
		return ReadAhead, nil
	}
	starved, waiting := false, q.Target.WaitingBytes(q.memory)
	for _, g := range groups {
		var c localretry.Claim
		var ok bool
		if g.isSpool() {
			c, ok = q.sizeSpoolClaim(g, q.Target.Spooled(), now)
		} else {
			c, ok = q.sizeClaim(g, sharing, queued, waiting, now)
		}
		if !ok {
			q.noteClaimed(g, false)
			starved, wait = true, min(wait, ReadAhead)
			continue
		}
		n, err := q.claim(ctx, c, g)
		if err != nil {
			return 0, err
		}
		q.busy, starved = q.busy || n >= busyPace, starved || n >= c.Messages
		wait = min(wait, batch.Linger) // retry soon even after an empty claim, because the journal's clock may be behind ours
		if n > 0 {
			wait = 0
		}
	}
	if ahead := q.setStarved(starved); wait == 0 && !starved && ahead >= busyPace {
		q.nextClaim = now.Add(batch.Linger)
		return batch.Linger, nil
	}
	return wait, nil
}

// setStarved sets q.starved, and returns how many entries the handlers finish in ReadAhead.
func (q *Queue) setStarved(starved bool) (ahead int) {
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	q.starved = starved
	return q.pace.Get(time.Now())
}

// sizeClaim returns a claim for the entries of g, or for the ordinary due entries if g is nil. It returns false
// if there is too little room for a claim to be worthwhile. Pass Target.WaitingBytes as the argument waiting.
func (q *Queue) sizeClaim(g *waitGroup, groups, queued int, waiting int64, now time.Time) (c localretry.Claim, ok bool) {
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	c = localretry.Claim{Endpoint: q.at.Endpoint, Subscription: q.at.Name, Now: now}
	ahead, limit := q.pace.Get(now), max(maxClaimed, 2*q.Target.Capacity)-len(q.claimed)
	c.Messages = limit
	if g == nil || g.needsWorkers {
		c.Messages = min(q.Target.Capacity+ahead-queued, limit)
	}
	if g == nil {
		c.Bytes = q.memory.Limit(waiting+q.groupBytes()) - q.bytes
		c.Followers = min(q.followers, ahead, (limit-c.Messages)/2)
	} else {
		room := g.room(groups, q.memory.Limit(0), waiting)
		c.Awaits, c.Messages, c.Bytes = g.awaits, min(c.Messages, room.entries), min(maxBytes-q.bytes, room.bytes)
		ahead = min(ahead, g.entries)
	}
	wanted := c.Messages > ahead/4
	q.memory.Use(q.bytes, wanted && c.Bytes <= 0 && q.bytes < maxBytes)
	return c, wanted && c.Bytes > 0
}

// sizeSpoolClaim is sizeClaim for the spool. New messages wait for it, so it has limits of its own, which claimed
// retries cannot use up. They are those of the window in which its messages would otherwise wait.
func (q *Queue) sizeSpoolClaim(g *waitGroup, queued int, now time.Time) (c localretry.Claim, ok bool) {
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	ahead, limit := q.pace.Get(now), max(maxClaimed/2, 2*q.Target.Capacity)
	c = localretry.Claim{
		Endpoint: q.at.Endpoint, Subscription: q.at.Name, Now: now, Awaits: g.awaits,
		Messages: min(q.Target.Capacity+ahead-queued, limit-g.entries), Bytes: maxBytes/2 - g.bytes,
	}
	return c, c.Messages > min(ahead, g.entries)/4 && c.Bytes > 0
}

// claim claims entries, injects them and returns their number. g may be nil.
func (q *Queue) claim(ctx context.Context, c localretry.Claim, g *waitGroup) (int, error) {
	lease := q.f.lease()
	entries, err := q.f.store.ClaimLocal(ctx, c)
	q.claimFailed = err != nil
	if err != nil {
		return 0, err
	}
	var size int64
	for i := range entries {
		size += int64(entries[i].Message.Size())
	}
	if runnable := q.joinKeys(entries); !q.inject(runnable, lease, g, false) {
		return 0, q.f.releaseLate(runnable)
	}
	q.noteClaimed(g, len(entries) < c.Messages && size < c.Bytes)
	return len(entries), nil
}

// noteClaimed records whether all the entries of a group are claimed. g may be nil.
func (q *Queue) noteClaimed(g *waitGroup, all bool) {
	if g != nil {
		q.f.mu.Lock()
		defer q.f.mu.Unlock()
		g.caughtUp, g.unclaimed = all, !all
	}
}

// joinKeys stores each delayed message again as the newest entry of its key, now that it is due. It
// returns the other entries.
func (q *Queue) joinKeys(entries []localretry.Entry) []localretry.Entry {
	return slices.DeleteFunc(entries, func(e localretry.Entry) bool {
		if !q.keepOrder || e.OrderKey != "" {
			return false
		}
		e.OrderKey = stored.DecodeHostData(e.State).KeyWhenDue
		if e.OrderKey == "" {
			return false
		}
		q.add(write{op: opReplace, entry: e, blocks: e.OrderKey})
		return true
	})
}

// inject passes claimed entries to the subscription. It returns false if the feeder is closing.
// added means that the journal claimed them as it added them.
func (q *Queue) inject(entries []localretry.Entry, lease shared.Lease, g *waitGroup, added bool) bool {
	locals, injected := make([]stream.Local, len(entries)), make([]*stream.Local, len(entries))
	lines, now := make(map[string]*stream.Line), time.Now()
	var leasedUntil func() time.Time
	if q.f.shared != nil {
		leasedUntil = func() time.Time { return q.f.leasedUntil(lease) }
	}
	q.f.mu.Lock()
	if q.f.closing != nil {
		q.f.mu.Unlock()
		return false
	}
	if added && g != nil && g.probing() {
		g = nil // the result of a newer publish must not admit more entries beside the probe
	}
	for i := range entries {
		e, l := &entries[i], &locals[i]
		q.claimed[e.ID] = now
		q.bytes += int64(e.Message.Size())
		*l = restore(e)
		l.LeasedUntil, l.Recovered, l.JustAdded = leasedUntil, e.Recovered, added
		g.noteClaim(e, l)
		l.Done = func() { q.settle(e, l, g) }
		if e.OrderKey != "" && q.keepOrder {
			l.Follower = lines[e.OrderKey] != nil
			if !l.Follower {
				lines[e.OrderKey] = &stream.Line{Key: e.OrderKey}
			}
			l.Line = lines[e.OrderKey]
		}
		injected[i] = l
	}
	q.f.mu.Unlock()
	q.Target.Inject(injected...)
	return true
}

// settle queues the write that records the result of an attempt. The caller holds the
// subscription's lock.
func (q *Queue) settle(e *localretry.Entry, l *stream.Local, g *waitGroup) {
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	claimedAt, ok := q.claimed[e.ID]
	if !ok { // Close has released it
		return
	}
	delete(q.claimed, e.ID)
	q.bytes -= int64(e.Message.Size())
	w, now := q.result(e, l), time.Now()
	newGroup := q.groups[w.entry.Awaits] == nil
	if g != nil && g.failing && w.op == opRemove {
		q.probes.succeeded()
	}
	w.joins = q.group(w.entry.Awaits)
	if w.op == opRelease {
		w.joins = g
	}
	g.noteDuration(l, now.Sub(claimedAt))
	g.noteResult(e, l, &w, newGroup && g.sortsSlowly(len(q.groups), now), now)
	switch {
	case l.Line == nil:
	// The key's later entries may run at once only after an ack. After any other result they wait for the
	// commit, or a crash could run this entry again after them.
	case w.op == opRemove && l.Verdict.Kind == core.VerdictAck:
		q.followers = min(q.followers+1, maxClaimed)
	default:
		l.Line.Stopped, q.followers = true, max(q.followers-1, 0)
	}
	if w.op != opRelease {
		q.pace.Add(now)
	}
	q.f.enqueue(w)
	hungry := q.starved && len(q.claimed) <= q.Target.Capacity+q.pace.Get(now)/2
	unblocks := w.frees != "" && q.stats.Held > 0 && len(q.claimed) == 0
	if hungry || unblocks || w.op == opReschedule && w.entry.Due.Sub(now) < batch.Linger {
		q.f.writer.Wake()
	}
}

// result returns the write that applies a verdict to its entry.
func (q *Queue) result(e *localretry.Entry, l *stream.Local) write {
	w := write{queue: q, entry: localretry.Entry{ID: e.ID}}
	switch kind := l.Verdict.Kind; {
	case kind == core.VerdictRequeue:
		w.op, w.entry = opReschedule, *e
		w.entry.Due = time.Now().Add(l.Verdict.Delay)
		setPast(&w.entry, &l.Delivery, l.Past)
	case kind == core.VerdictRelease && !q.f.writer.Stopped():
		w.op, w.entry = opReschedule, *e
		w.entry.Due, w.entry.Awaits = time.Now().Add(leftDelay), core.Destination{}
	case kind != core.VerdictAck && kind != core.VerdictReject:
		w.op = opRelease
	case l.Letter == nil:
		w.op, w.entry.Key, w.frees = opRemove, e.Key, e.OrderKey
	default:
		w.op, w.letter = opDeadLetter, &localretry.DeadLetter{Letter: *l.Letter, Replaces: e.ID}
		if e.Key == "" || strings.HasPrefix(e.Key, shared.GeneratedKey) { // the transport does not identify redeliveries
			w.letter.Key = ""
		}
		if q.letterReservesKey {
			w.letter.HoldKey = e.OrderKey
		} else {
			w.frees = e.OrderKey
		}
	}
	return w
}
