// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// sweepInterval is how often a replica releases claims whose replies it never got.
const sweepInterval = 5 * time.Second

// claim is a replica's record of an entry for which its host has yet to write a result.
type claim struct {
	owner       int64 // the replica's ID at the time; the ID changes after a takeover
	writeFailed bool  // writing the result failed but may have committed; the host will write it again
}

// fence keeps a write from changing entries that belong to another replica.
type fence struct {
	j       *Journal
	owner   int64
	claimed *[]int64 // the new entries that the write has claimed
}

// claim claims an entry that the write has added.
func (f fence) claim(e *entry) {
	e.owner = f.owner
	*f.claimed = append(*f.claimed, e.id)
	f.j.db.report(f.j.name, Claimed, e.message())
}

// entry returns the entry with an ID if the write may change it, and otherwise nil. A write may
// change an entry that this replica has claimed and still owns. It may also change an unclaimed
// entry, unless this replica has lost a claim on it.
func (f fence) entry(id string, local bool) *entry {
	e := f.j.db.find(stored.ParseID(id), local)
	if e == nil {
		return nil
	}
	c, claimed := f.j.claims[e.id]
	if claimed && c.owner != f.owner || e.owner != c.owner {
		return nil
	}
	return e
}

// withWriteLock calls f with this replica's ID, while holding writeLock.
func (j *Journal) withWriteLock(ctx context.Context, f func(owner int64) error) error {
	owner, err := j.ownerID(ctx)
	if err != nil {
		return err
	}
	return j.writeLock.with(ctx, func() error { return f(owner) })
}

// writeFenced runs a transaction that writes results for the entries with the given IDs. If that
// succeeds, it forgets their claims.
func (j *Journal) writeFenced(ctx context.Context, call Call, ids []string, write func(fence) error) error {
	return j.withWriteLock(ctx, func(owner int64) error {
		var claimed []int64
		refusal, err := query(ctx, j, call, func() error { return write(fence{j, owner, &claimed}) })
		err = cmp.Or(err, refusal)
		for _, id := range claimed {
			if err != nil {
				j.nextSweep.Store(new(time.Time))
			} else {
				j.claims[id] = claim{owner: owner}
			}
		}
		for _, id := range stored.ParseIDs(ids) {
			if c, ok := j.claims[id]; ok && err != nil {
				j.claims[id] = claim{owner: c.owner, writeFailed: true}
			} else {
				delete(j.claims, id)
			}
		}
		return err
	})
}

// awaitsResult reports whether the host will still write the result of an earlier claim on e. If e were
// claimed again, that result would wrongly be applied to the new claim.
func (j *Journal) awaitsResult(e *entry, owner int64) bool {
	c, ok := j.claims[e.id]
	return ok && (c.owner != owner || c.writeFailed)
}

// claimEntries claims the entries that choose returns, if this replica is live. It returns a
// snapshot of each.
func (j *Journal) claimEntries(ctx context.Context, choose func(owner int64) []*entry) (taken []entry, err error) {
	if err := j.releaseUnknownClaims(ctx); err != nil {
		return nil, err
	}
	err = j.withWriteLock(ctx, func(owner int64) error {
		err := j.transact(ctx, CallClaim, func() {
			if !j.db.isLive(owner) {
				return
			}
			for _, e := range choose(owner) {
				e.owner = owner
				taken = append(taken, *e)
				j.db.report(j.name, Claimed, e.message())
			}
		})
		if err != nil {
			j.nextSweep.Store(new(time.Time))
			return err
		}
		j.nextSweep.CompareAndSwap(nil, new(time.Now().Add(sweepInterval)))
		for i := range taken {
			j.claims[taken[i].id] = claim{owner: owner}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return taken, nil
}

// earliest sorts entries by due time, and returns the first n, stopping at the byte limit. It also
// returns how much of that limit is left.
func earliest(entries []*entry, n int, bytes int64) ([]*entry, int64) {
	slices.SortStableFunc(entries, func(a, b *entry) int { return a.due.Compare(b.due) })
	return leading(entries, n, bytes)
}

// leading is like the function earliest, but does not sort the entries.
func leading(entries []*entry, n int, bytes int64) ([]*entry, int64) {
	entries = entries[:min(max(n, 0), len(entries))]
	for i, e := range entries {
		bytes -= int64(e.message().Size())
		if bytes <= 0 {
			return entries[:i+1], bytes
		}
	}
	return entries, bytes
}

// releaseUnknownClaims releases the entries that the database shows as claimed by this replica,
// but that j.claims lacks. It does nothing before the time in nextSweep.
func (j *Journal) releaseUnknownClaims(ctx context.Context) error {
	if next := j.nextSweep.Load(); next == nil || time.Now().Before(*next) {
		return nil
	}
	return j.withWriteLock(ctx, func(owner int64) error {
		err := j.transact(ctx, CallOther, func() {
			for _, e := range j.db.entries {
				if _, known := j.claims[e.id]; e.owner == owner && !known {
					e.release()
					j.db.report(j.name, Released, e.message())
				}
			}
		})
		if err == nil {
			j.nextSweep.Store(new(time.Now().Add(sweepInterval)))
		}
		return err
	})
}
