// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/journal/stored"
)

// sweepInterval is how often a replica releases entries that the database shows as
// claimed by it, but that it has no record of. Such claims arise when a claim commits
// although its call failed, when a failover undoes a release, or when a result is refused as stale.
const sweepInterval = 5 * time.Second

const clearClaim = "owner = NULL, lease = NULL"

// claims tracks the entries that the host has claimed, until the host writes their results.
// database.writeLock guards every field except nextSweep.
type claims struct {
	byID      map[int64]claim
	server    int64                     // the database server's start time at the latest claim
	nextSweep atomic.Pointer[time.Time] // when releaseUnknownClaims next runs; nil until the first claim
}

type claim struct {
	owner  int64 // this replica's ID when it made the claim; the ID changes after a takeover
	server int64 // the database server's start time when the claim was made
	// writeFailed means that writing the entry's result returned an error. The write
	// may have committed anyway, and the host will repeat it.
	writeFailed bool
}

// fence keeps a write from changing entries that belong to another replica. A write may change an entry
// that this replica still owns and claimed after the database server last started. It may also change an
// unclaimed entry, unless this replica has lost a claim on that entry.
type fence struct {
	service string
	owner   int64
	claims  *claims
	seenIDs []int64 // every entry ID passed to the method args, even those that the fence excludes

	// These fields are set if the write also claims new entries.
	claiming bool
	claimed  []int64
	server   int64 // the database server's start time
}

// fenceCondition matches the entries that a write may change. Its four parameters come
// from fence.args.
const fenceCondition = "service = $1 AND id = ANY($2) AND CASE WHEN id = ANY($3) THEN owner = $4 AND " + sameServerSQL + " ELSE owner IS NULL END"

func (f *fence) args(ids []string, more ...any) []any {
	allowed, claimed := []int64{}, []int64{}
	for _, id := range stored.ParseIDs(ids) {
		f.seenIDs = append(f.seenIDs, id)
		if c, ok := f.claims.byID[id]; !ok {
			allowed = append(allowed, id)
		} else if c.owner == f.owner && c.server == f.claims.server {
			allowed, claimed = append(allowed, id), append(claimed, id)
		}
	}
	return append([]any{f.service, allowed, claimed, f.owner}, more...)
}

// queueChange adds an UPDATE or DELETE to the batch. It applies to those of the given
// entries that the fence allows.
func (f *fence) queueChange(b *pgx.Batch, statement string, local bool, ids []string) {
	if len(ids) > 0 {
		b.Queue(statement+" WHERE "+fenceCondition+" AND local = $5", f.args(ids, local)...)
	}
}

// withWriteLock calls f with this replica's ID, while holding database.writeLock.
func (j *Journal) withWriteLock(ctx context.Context, f func(owner int64) error) error {
	owner, err := j.replica.ownerID(ctx)
	if err != nil {
		return err
	}
	return j.db.wrapError(j.db.writeLock.with(ctx, func() error { return f(owner) }))
}

// writeFenced sends a batch whose statements use a fence. On success it forgets the claims on the entries
// that the batch refers to. On failure it sets writeFailed on those claims.
func (j *Journal) writeFenced(ctx context.Context, queue func(b *pgx.Batch, f *fence)) error {
	return j.withWriteLock(ctx, func(owner int64) error {
		f := &fence{service: j.db.service, owner: owner, claims: &j.claims}
		err := j.db.transactLocked(ctx, owner, func(b *pgx.Batch) {
			compareServerStart(b, j.claims.server)
			queue(b, f)
		})
		for _, id := range f.seenIDs {
			if c, ok := j.claims.byID[id]; ok && err != nil {
				c.writeFailed = true
				j.claims.byID[id] = c
			} else {
				delete(j.claims.byID, id)
			}
		}
		switch {
		case !f.claiming:
		case err != nil: // the claims may have been committed anyway
			j.claims.nextSweep.Store(new(time.Time))
		default:
			j.claims.add(owner, f.server, f.claimed)
		}
		return err
	})
}

func (c *claims) add(owner, server int64, ids []int64) {
	c.server = server
	if c.byID == nil {
		c.byID = make(map[int64]claim)
		c.nextSweep.CompareAndSwap(nil, new(time.Now().Add(sweepInterval)))
	}
	for _, id := range ids {
		c.byID[id] = claim{owner: owner, server: server}
	}
}

// awaitingResult returns the IDs of the entries that this replica must not claim again
// yet. Their claims may have ended in the database, through a takeover or a failed
// write, but the host will still write a result for them. That result would wrongly be
// applied to a new claim.
func (c *claims) awaitingResult(owner int64) []int64 {
	ids := []int64{}
	for id, claim := range c.byID {
		if claim.owner != owner || claim.writeFailed {
			ids = append(ids, id)
		}
	}
	return ids
}

// claimCommit says whether a crash of the database may undo a claim.
type claimCommit bool

const (
	mayBeLost claimCommit = false
	durably   claimCommit = true
)

// claimEntries runs a query that claims entries and returns their IDs, and then reads
// the entries. It reads them after releasing the service's database lock, so that a
// stalled process cannot hold the lock during a large transfer. If any entries are
// damaged, it parks them, releases the others and claims again.
func (j *Journal) claimEntries(ctx context.Context, commit claimCommit, query string, args func(owner int64) []any) (taken []entryRow, err error) {
	if err := j.releaseUnknownClaims(ctx); err != nil {
		return nil, err
	}
	d := j.db
	err = j.withWriteLock(ctx, func(owner int64) error {
		var ids, damaged []int64
		var server int64
		for {
			err := d.transactLocked(ctx, owner, func(b *pgx.Batch) {
				if commit == mayBeLost {
					b.Queue(asyncCommit)
				}
				if len(damaged) > 0 {
					parkDamaged(b, owner, ids, damaged)
				}
				b.Queue(query, args(owner)...).QueryRow(scanInto(&ids))
				readServerStart(b, &server)
			})
			if err == nil {
				taken, damaged, err = d.readClaimed(ctx, ids)
			}
			if err != nil {
				j.claims.nextSweep.Store(new(time.Time))
				return err
			}
			if len(damaged) == 0 {
				j.claims.add(owner, server, ids)
				return nil
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return taken, nil
}

// claimQuery calls the SQL function longshore.claim, with the same parameters, if the
// replica is still live.
var claimQuery = "SELECT CASE WHEN " + isLiveSQL("$2") + " THEN longshore.claim($1, $2, $3, $4, $5, $6, $7, $8) END"

// claimLocalQuery is like claimQuery, for longshore.claim_local.
var claimLocalQuery = "SELECT CASE WHEN " + isLiveSQL("$2") + " THEN longshore.claim_local($1, $2, $3, $4, $5, $6, $7, $8) END"

// readClaimed reads the given entries. It returns the intact ones in the order of ids,
// and the IDs of the damaged ones.
func (d *database) readClaimed(ctx context.Context, ids []int64) (intact []entryRow, damaged []int64, err error) {
	if len(ids) == 0 {
		return nil, nil, nil
	}
	var row entryRow
	byID := make(map[int64]entryRow, len(ids))
	err = d.eachRow(ctx, "SELECT "+entryColumns+" FROM longshore.entries e WHERE id = ANY($1)", []any{ids}, row.dest(d), func() { byID[row.id] = row })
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
		damaged, neverDue, []byte(stored.ErrDamaged.Error()))
	b.Queue("UPDATE longshore.entries SET "+clearClaim+", damaged = id = ANY($3) WHERE id = ANY($1) AND owner = $2", claimed, owner, damaged)
}

// ownedBy is a SQL condition for the entries that a replica has claimed. $1 is the
// service name and $2 the replica's ID.
const ownedBy = "queue = ANY(ARRAY(SELECT id FROM longshore.queues WHERE service = $1)) AND owner = $2"

// releaseUnknownClaims releases entries that the database shows as claimed by this
// replica, but that j.claims lacks. It does nothing before the time in nextSweep.
func (j *Journal) releaseUnknownClaims(ctx context.Context) error {
	if next := j.claims.nextSweep.Load(); next == nil || time.Now().Before(*next) {
		return nil
	}
	return j.withWriteLock(ctx, func(owner int64) error {
		known := make([]int64, 0, len(j.claims.byID))
		for id := range j.claims.byID {
			known = append(known, id)
		}
		err := j.db.transactLocked(ctx, owner, func(b *pgx.Batch) {
			b.Queue("UPDATE longshore.entries SET "+clearClaim+" WHERE "+ownedBy+" AND NOT id = ANY($3)", j.db.service, owner, known)
		})
		if err == nil {
			j.claims.nextSweep.Store(new(time.Now().Add(sweepInterval)))
		}
		return err
	})
}

// releaseClaims adds statements to the batch that release all of a replica's entries
// and replays.
func (d *database) releaseClaims(b *pgx.Batch, owner int64, crashed bool) {
	d.lockMessages(b)
	b.Queue("UPDATE longshore.entries SET "+clearClaim+", recovered = recovered OR local AND $3 WHERE "+ownedBy, d.service, owner, crashed)
	b.Queue("UPDATE longshore.queues SET replayer = CASE WHEN $3 THEN 0 END WHERE service = $1 AND replayer = $2", d.service, owner, crashed)
}
