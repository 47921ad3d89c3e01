// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

const (
	// crashMarkRetention is how long the crash marks of a dead replica are kept. It
	// exceeds the longest restart delay of Kubernetes.
	crashMarkRetention = 15 * time.Minute
	// purgeBatch is how many expired inbox marks one statement deletes.
	purgeBatch = 2000
)

// maintain does the periodic work that any replica can do. It ignores failures, because the
// heartbeat reports a failing database and the next round tries again.
func (r *replica) maintain(ctx context.Context) {
	r.db.abandoned.terminate(ctx, r.db.pool) // do this even if heartbeats fail, because abandoned transactions may be blocking them
	r.db.checkStandby(ctx, r.view.Load())
	r.db.locks.update(ctx, r.db, r.view.Load())
	if !r.stable.Load() {
		return
	}
	r.db.limitInbox(ctx)
	r.db.endStalledWrite(ctx)
	_ = r.takeOver(ctx)
	r.db.measureTables(ctx)
	for deleted, start := int64(purgeBatch), time.Now(); deleted == purgeBatch && time.Since(start) < heartbeatInterval/2; {
		deleted = r.db.purgeMarks(ctx)
	}
}

// endStalledWrite disconnects a client that went silent while it held the lock from
// lockMessages. The client may be a CLI command, or one broken connection of an
// otherwise healthy replica.
func (d *database) endStalledWrite(ctx context.Context) {
	_, _ = d.pool.Exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity a
		WHERE datname = current_database() AND wait_event IN ('ClientRead', 'ClientWrite') AND xact_start IS NOT NULL AND state_change < now() - $2::interval
		AND EXISTS (SELECT FROM pg_locks WHERE pid = a.pid AND locktype = 'advisory' AND objsubid = 1 AND granted
			AND (classid::bigint << 32 | objid::bigint) = $1 OFFSET 0)`, d.messagesLock(), takeoverAfter)
}

// takeOver releases the claims of replicas whose heartbeats have stopped. A frozen
// replica may be inside a transaction. So takeOver first marks it dead, which prevents
// new claims, and then disconnects it.
func (r *replica) takeOver(ctx context.Context) error {
	d, owner := r.db, r.view.Load().Lease.Owner
	type silentReplica struct {
		ID   int64
		Dead bool
	}
	var silent []silentReplica
	if err := d.transact(ctx, owner, func(b *pgx.Batch) {
		b.Queue(`UPDATE longshore.replicas SET dead = true WHERE id IN (SELECT id FROM longshore.replicas
			WHERE service = $1 AND NOT dead AND seen < now() - $2::interval AND id <> $3 FOR NO KEY UPDATE SKIP LOCKED)`, d.service, takeoverAfter, owner)
		// Also select replicas that froze during a heartbeat. They hold their row lock,
		// so the UPDATE above skipped them.
		b.Queue("SELECT id, dead FROM longshore.replicas WHERE service = $1 AND (dead OR seen < now() - $2::interval) AND id <> $3", d.service, takeoverAfter, owner).
			Query(func(rows pgx.Rows) (err error) {
				silent, err = pgx.CollectRows(rows, pgx.RowToStructByPos[silentReplica])
				return err
			})
	}); err != nil {
		return err
	}
	for _, other := range silent {
		// Terminate the replica's transactions. This fails if they belong to another
		// role, and removeReplica fails while they are open. The next round tries
		// again.
		_, _ = d.pool.Exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_locks
			WHERE locktype = 'advisory' AND classid = $1 AND objid = $2 AND objsubid = 2 AND mode = 'ShareLock' AND granted
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`, uint32(lockReplica), uint32(other.ID))
		if !other.Dead { // the replica may have been renewing its lease, so check again in the next round
			continue
		}
		switch removed, err := d.removeReplica(ctx, owner, other.ID, true); {
		case err == nil:
			r.crashed.add(removed)
		case errors.Is(err, context.DeadlineExceeded):
			return err
		}
	}
	return nil
}

// removeReplica deletes a replica and releases its claims. If the replica crashed, removeReplica first waits
// for that replica's transactions to end. removed is empty if another replica has deleted it first.
func (d *database) removeReplica(ctx context.Context, callerID, id int64, crashed bool) (removed []shared.Replica, err error) {
	err = d.transact(ctx, callerID, func(b *pgx.Batch) {
		b.Queue("SELECT set_config('lock_timeout', '1s', true)")
		// Wait only after a crash. A host that shuts down may have abandoned a handler
		// whose transaction is still open.
		if crashed {
			b.Queue("SELECT pg_advisory_xact_lock($1, $2)", lockReplica, int32(id))
		}
		b.Queue("DELETE FROM longshore.replicas WHERE id = $1 RETURNING id, member, started, seen", id).Query(func(rows pgx.Rows) (err error) {
			removed, err = pgx.CollectRows(rows, d.scanReplica)
			return err
		})
		d.releaseClaims(b, id, crashed)
		if crashed {
			b.Queue("UPDATE longshore.crash_marks SET crashed = now() WHERE service = $1 AND replica = $2", d.service, id)
		} else {
			b.Queue("DELETE FROM longshore.crash_marks WHERE service = $1 AND replica = $2", d.service, id)
		}
	})
	return removed, err
}

// purgeMarks deletes old crash marks and a batch of expired inbox marks. It returns the
// number of inbox marks deleted.
func (d *database) purgeMarks(ctx context.Context) (deleted int64) {
	_ = d.transact(ctx, 0, func(b *pgx.Batch) { // errors are ignored; see maintain
		b.Queue("DELETE FROM longshore.crash_marks WHERE service = $1 AND crashed < now() - $2::interval", d.service, crashMarkRetention)
		b.Queue(`WITH gone AS (DELETE FROM longshore.inbox WHERE mark = ANY(ARRAY(
			SELECT mark FROM longshore.inbox WHERE service = $1 AND expires < now() ORDER BY expires LIMIT $2 FOR UPDATE SKIP LOCKED)) RETURNING 1)
			SELECT count(*) FROM gone`, d.service, purgeBatch).QueryRow(scanInto(&deleted))
	})
	return deleted
}
