// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host/internal/stored"
)

// sweepInterval is how often a replica looks for claims that it does not know it has. A claim
// can commit after its call has failed, and a failover can undo a release.
const sweepInterval = 5 * time.Second

const unclaim = "owner = NULL, lease = NULL"

// claims holds the entries that the host has been given and has not yet settled. The slot
// database.writing guards the map.
type claims struct {
	byID      map[int64]claim
	nextSweep atomic.Pointer[time.Time] // nil until the first claim
}

type claim struct {
	owner int64 // this replica's ID at the time
	// settling means that a write has failed. It may have committed, and the host will repeat it.
	settling bool
}

// fence decides which entries a write may change: those that this replica has claimed and still
// owns, and those that neither it nor any other replica has claimed.
type fence struct {
	service string
	owner   int64
	claims  *claims
	named   []int64 // the IDs that the write mentions
}

// fenced is the condition for the first four parameters, which come from fence.args.
const fenced = "service = $1 AND id = ANY($2) AND CASE WHEN id = ANY($3) THEN owner = $4 ELSE owner IS NULL END"

func (f *fence) args(ids []string, more ...any) []any {
	allowed, claimed := []int64{}, []int64{}
	for _, id := range stored.ParseIDs(ids) {
		f.named = append(f.named, id)
		if c, ok := f.claims.byID[id]; !ok {
			allowed = append(allowed, id)
		} else if c.owner == f.owner {
			allowed, claimed = append(allowed, id), append(claimed, id)
		}
	}
	return append([]any{f.service, allowed, claimed, f.owner}, more...)
}

// queue queues an UPDATE or DELETE of the entries among ids that may be changed.
func (f *fence) queue(b *pgx.Batch, statement string, local bool, ids []string) {
	if len(ids) > 0 {
		b.Queue(statement+" WHERE "+fenced+" AND local = $5", f.args(ids, local)...)
	}
}

// asReplica calls f with this replica's ID and the slot for writing.
func (j *Journal) asReplica(ctx context.Context, f func(owner int64) error) error {
	owner, err := j.replica.owner(ctx)
	if err != nil {
		return err
	}
	return j.db.describe(j.db.writing.with(ctx, func() error { return f(owner) }))
}

// settle writes a batch, and ends the claims of the entries that it passes through the fence.
func (j *Journal) settle(ctx context.Context, queue func(b *pgx.Batch, f *fence)) error {
	return j.asReplica(ctx, func(owner int64) error {
		f := &fence{service: j.db.service, owner: owner, claims: &j.claims}
		err := j.db.locked(ctx, owner, func(b *pgx.Batch) { queue(b, f) })
		for _, id := range f.named {
			if c, ok := j.claims.byID[id]; ok && err != nil {
				j.claims.byID[id] = claim{c.owner, true}
			} else {
				delete(j.claims.byID, id)
			}
		}
		return err
	})
}

func (c *claims) add(owner int64, ids []int64) {
	if c.byID == nil {
		c.byID = make(map[int64]claim)
		c.nextSweep.CompareAndSwap(nil, new(time.Now().Add(sweepInterval)))
	}
	for _, id := range ids {
		c.byID[id] = claim{owner: owner}
	}
}

// unsettled returns the claims that may have ended although the host has yet to report a result.
// If this replica claimed them again, that result would count for the new claim.
func (c *claims) unsettled(owner int64) []int64 {
	ids := []int64{}
	for id, claim := range c.byID {
		if claim.owner != owner || claim.settling {
			ids = append(ids, id)
		}
	}
	return ids
}

// take runs a query that claims entries and returns an array of their IDs, and then reads them.
// It reads outside the lock, which a stalled process would otherwise hold while the messages
// arrive. If any are damaged, it parks those, releases the others and starts again.
func (j *Journal) take(ctx context.Context, query string, args func(owner int64) []any) (taken []entryRow, err error) {
	if err := j.sweep(ctx); err != nil {
		return nil, err
	}
	d := j.db
	err = j.asReplica(ctx, func(owner int64) error {
		var ids, damaged []int64
		for {
			err := d.locked(ctx, owner, func(b *pgx.Batch) {
				b.Queue(unsynced)
				if len(damaged) > 0 {
					parkDamaged(b, owner, ids, damaged)
				}
				b.Queue(query, args(owner)...).QueryRow(scanInto(&ids))
			})
			if err == nil {
				taken, damaged, err = d.readClaimed(ctx, ids)
			}
			if err != nil {
				j.claims.nextSweep.Store(new(time.Time))
				return err
			}
			if len(damaged) == 0 {
				j.claims.add(owner, ids)
				return nil
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return taken, nil
}

// claimQuery has the parameters of longshore.claim.
var claimQuery = "SELECT CASE WHEN " + isLive("$2") + " THEN longshore.claim($1, $2, $3, $4, $5, $6, $7, $8) END"

// readClaimed returns the intact entries in the order of ids.
func (d *database) readClaimed(ctx context.Context, ids []int64) (intact []entryRow, damaged []int64, err error) {
	if len(ids) == 0 {
		return nil, nil, nil
	}
	var row entryRow
	byID := make(map[int64]entryRow, len(ids))
	err = d.each(ctx, "SELECT "+entryColumns+" FROM longshore.entries e WHERE id = ANY($1)", []any{ids}, row.dest(d), func() { byID[row.id] = row })
	for _, id := range ids {
		if row, ok := byID[id]; ok && row.decode() == nil {
			intact = append(intact, row)
		} else if ok {
			damaged = append(damaged, id)
		}
	}
	return intact, damaged, err
}

func parkDamaged(b *pgx.Batch, owner int64, claimed, damaged []int64) {
	b.Queue("UPDATE longshore.entries SET failures = failures + 1, due = $2, reason = $3 WHERE id = ANY($1) AND NOT local",
		damaged, never, []byte(stored.ErrDamaged.Error()))
	b.Queue("UPDATE longshore.entries SET "+unclaim+", damaged = id = ANY($3) WHERE id = ANY($1) AND owner = $2", claimed, owner, damaged)
}

// ownedBy is a condition on the entries that the replica $2 of the service $1 has claimed.
const ownedBy = "queue = ANY(ARRAY(SELECT id FROM longshore.queues WHERE service = $1)) AND owner = $2"

// sweep releases the claims that the host does not know of, if that is due.
func (j *Journal) sweep(ctx context.Context) error {
	if next := j.claims.nextSweep.Load(); next == nil || time.Now().Before(*next) {
		return nil
	}
	return j.asReplica(ctx, func(owner int64) error {
		known := make([]int64, 0, len(j.claims.byID))
		for id := range j.claims.byID {
			known = append(known, id)
		}
		err := j.db.locked(ctx, owner, func(b *pgx.Batch) {
			b.Queue("UPDATE longshore.entries SET "+unclaim+" WHERE "+ownedBy+" AND NOT id = ANY($3)", j.db.service, owner, known)
		})
		if err == nil {
			j.claims.nextSweep.Store(new(time.Now().Add(sweepInterval)))
		}
		return err
	})
}

// releaseClaims queues the release of everything that a replica has claimed.
func (d *database) releaseClaims(b *pgx.Batch, owner int64, crashed bool) {
	d.lockMessages(b)
	b.Queue("UPDATE longshore.entries SET "+unclaim+", recovered = recovered OR local AND $3 WHERE "+ownedBy, d.service, owner, crashed)
	b.Queue("UPDATE longshore.queues SET replayer = CASE WHEN $3 THEN 0 END WHERE service = $1 AND replayer = $2", d.service, owner, crashed)
}
