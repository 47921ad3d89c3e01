// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"
	"slices"
	"strings"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// WriteLocal implements [localretry.Store]. A batch that adds to an order key never commits once
// ctx is done, however long the link delays it.
func (j *Journal) WriteLocal(ctx context.Context, b localretry.Batch) error {
	changed := slices.Concat(b.Remove, b.Release)
	for i := range b.Reschedule {
		changed = append(changed, b.Reschedule[i].ID)
	}
	for i := range b.DeadLetters {
		changed = append(changed, b.DeadLetters[i].Replaces)
	}
	return j.writeFenced(ctx, CallWriteLocal, changed, func(f fence) error {
		if err := ctx.Err(); err != nil && addsToKey(&b) {
			return unavailable(CallWriteLocal, err)
		}
		j.applyLocal(f, &b)
		return nil
	})
}

func addsToKey(b *localretry.Batch) bool {
	return slices.ContainsFunc(b.Add, func(e localretry.Entry) bool { return e.OrderKey != "" }) ||
		slices.ContainsFunc(b.DeadLetters, func(l localretry.DeadLetter) bool { return l.HoldKey != "" })
}

func (j *Journal) applyLocal(f fence, b *localretry.Batch) {
	d := j.db
	if needed, _ := stored.NeedsSync(b, d.includesLast); needed { // includesLast never fails
		defer d.sync()
	}
	for i := range b.DeadLetters {
		l := &b.DeadLetters[i]
		if l.Replaces == "" {
			d.insertLetter(j.name, *l)
		} else if e := f.entry(l.Replaces, true); e != nil {
			d.insertLetter(j.name, *l)
			d.remove(j.name, e)
		}
	}
	for _, id := range b.Remove {
		if e := f.entry(id, true); e != nil {
			d.remove(j.name, e)
		}
	}
	for i := range b.Reschedule {
		r := &b.Reschedule[i]
		if e := f.entry(r.ID, true); e != nil {
			e.release()
			e.due, e.retry, e.recovered = r.Due, cloneRetry(r), false
			e.awaits = r.Awaits
			d.report(j.name, Rescheduled, e.message())
		}
	}
	for _, id := range b.Release {
		if e := f.entry(id, true); e != nil {
			e.release()
			d.report(j.name, Released, e.message())
		}
	}
	for i := range b.Add {
		r := &b.Add[i]
		if d.hasPassed(r, b.Add[i+1:]) {
			continue
		}
		e := d.insert(j.name, &entry{queue: localQueue(r.Endpoint, r.Subscription), key: r.Key, due: r.Due, retry: cloneRetry(r), awaits: r.Awaits})
		if r.ClaimedID != nil && e.owner == 0 && d.isLive(f.owner) {
			f.claim(e)
			*r.ClaimedID = stored.FormatID(e.id)
		}
	}
}

// hasPassed reports whether an earlier try of the same batch has already stored r. That is so if a later
// entry of the batch with r's order key is stored. Adding r again would put it behind that entry.
func (d *Database) hasPassed(r *localretry.Entry, later []localretry.Entry) bool {
	q := localQueue(r.Endpoint, r.Subscription)
	for i := range later {
		l := &later[i]
		sameLine := r.OrderKey != "" && l.OrderKey == r.OrderKey && localQueue(l.Endpoint, l.Subscription) == q
		if sameLine && strings.HasPrefix(l.Key, shared.GeneratedKey) && d.findKey(l.Key, true) != nil {
			return true
		}
	}
	return false
}

// ClaimLocal implements [localretry.Store].
func (j *Journal) ClaimLocal(ctx context.Context, c localretry.Claim) ([]localretry.Entry, error) {
	taken, err := j.claimEntries(ctx, func(owner int64) []*entry {
		return j.db.chooseLocal(&c, func(e *entry) bool {
			return e.owner == 0 && !j.awaitsResult(e, owner)
		})
	})
	var entries []localretry.Entry
	for i := range taken {
		entries = append(entries, taken[i].asRetry())
	}
	return entries, err
}

// chooseLocal returns the entries for a claim: the first of each order key, and then later ones. Each key
// gets an equal share of the later ones, and its unused share goes to the following keys.
func (d *Database) chooseLocal(c *localretry.Claim, free func(*entry) bool) []*entry {
	q := localQueue(c.Endpoint, c.Subscription)
	all := d.linesOf(q)
	var chosen []*entry
	for _, e := range d.entries {
		due := !e.awaits.IsZero() || !e.due.After(c.Now)
		if e.queue == q && e.awaits == c.Awaits && due && free(e) && !all.holds(e) {
			chosen = append(chosen, e)
		}
	}
	choose := earliest
	if !c.Awaits.IsZero() {
		choose = leading
	}
	chosen, bytes := choose(chosen, c.Messages, c.Bytes)
	started := slices.DeleteFunc(slices.Clone(chosen), func(e *entry) bool { return e.retry.OrderKey == "" })
	followers := c.Followers
	for i, first := range started {
		if followers <= 0 {
			break
		}
		rest := all[first.retry.OrderKey].entries[1:]
		share := (followers-1)/(len(started)-i) + 1
		for _, e := range rest[:min(share, len(rest))] {
			awaitsOther := !e.awaits.IsZero() && e.awaits != c.Awaits
			if !free(e) || e.due.After(c.Now) || awaitsOther || bytes <= 0 {
				break
			}
			chosen = append(chosen, e)
			bytes -= int64(e.message().Size())
			followers--
		}
	}
	return chosen
}

// LocalStats implements [localretry.Store].
func (j *Journal) LocalStats(ctx context.Context) ([]localretry.Stats, error) {
	if err := j.releaseUnknownClaims(ctx); err != nil {
		return nil, err
	}
	return query(ctx, j, CallStats, func() (all []localretry.Stats) {
		for _, q := range j.db.queues(true) {
			if !j.servedElsewhere(q.at) {
				all = append(all, j.db.localStats(q))
			}
		}
		return all
	})
}

func (d *Database) localStats(q queue) localretry.Stats {
	all := d.linesOf(q)
	s := localretry.Stats{Endpoint: q.at.Endpoint, Subscription: q.at.Name, HeldKeys: len(all), Waits: d.waits(q, all)}
	for _, e := range d.entries {
		if e.queue != q {
			continue
		}
		s.Waiting++
		if all.holds(e) {
			s.Held++
		} else if e.owner == 0 && e.awaits.IsZero() {
			s.NextDue = clock.Earliest(s.NextDue, e.due)
		}
	}
	return s
}

// waits groups the entries of a queue by what they await. It returns nil if there are no groups.
func (d *Database) waits(q queue, all lines) *[]localretry.Wait {
	var waits []localretry.Wait
	for _, e := range d.entries {
		if e.queue != q || e.awaits.IsZero() {
			continue
		}
		i, found := slices.BinarySearchFunc(waits, e.awaits, func(w localretry.Wait, to core.Destination) int {
			return compareDestinations(w.Awaits, to)
		})
		if !found {
			waits = slices.Insert(waits, i, localretry.Wait{Awaits: e.awaits})
		}
		waits[i].Entries++
		if e.owner == 0 && !all.holds(e) {
			waits[i].Ready = true
		}
	}
	if waits == nil {
		return nil
	}
	return &waits
}

// HeldKeys implements [localretry.Store].
func (j *Journal) HeldKeys(ctx context.Context, endpoint, subscription string, each func(key string, entries int)) error {
	all, err := query(ctx, j, CallHeldKeys, func() lines { return j.db.linesOf(localQueue(endpoint, subscription)) })
	for key, l := range all {
		each(key, len(l.entries)+l.letters)
	}
	return err
}

// BlockedAmong implements shared.Store.
func (j *Journal) BlockedAmong(ctx context.Context, at core.Destination, keys []string) ([]string, error) {
	return query(ctx, j, CallLookup, func() (blocked []string) {
		all := j.db.linesOf(localQueue(at.Endpoint, at.Name))
		for _, key := range keys {
			if _, ok := all[key]; ok {
				blocked = append(blocked, key)
			}
		}
		return blocked
	})
}
