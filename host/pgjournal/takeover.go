// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	// crashMemory is how long a dead replica's marks count. It outlasts the longest restart delay
	// of Kubernetes.
	crashMemory = 15 * time.Minute
	// purgeBatch is how many expired inbox marks one statement deletes.
	purgeBatch = 2000
)

// maintain does the periodic work that any replica can do. It ignores failures, because the
// heartbeat reports a failing database and the next round tries again.
func (r *replica) maintain(ctx context.Context) {
	if !r.settled.Load() {
		return
	}
	r.db.endStalledWrite(ctx)
	_ = r.takeOver(ctx)
	for deleted, start := int64(purgeBatch), time.Now(); deleted == purgeBatch && time.Since(start) < heartbeatInterval/2; {
		deleted = r.db.purge(ctx)
	}
}

// endStalledWrite disconnects a client that went silent while it held the lock on the messages.
// It may be a command, or one lost connection of a replica that is otherwise well.
func (d *database) endStalledWrite(ctx context.Context) {
	_, _ = d.pool.Exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity a
		WHERE datname = current_database() AND wait_event = 'ClientRead' AND xact_start IS NOT NULL AND state_change < now() - $2::interval
		AND EXISTS (SELECT FROM pg_locks WHERE pid = a.pid AND locktype = 'advisory' AND objsubid = 1 AND granted
			AND (classid::bigint << 32 | objid::bigint) = $1 OFFSET 0)`, d.messagesLock(), takeoverAfter)
}

// takeOver releases the claims of replicas that have gone silent. A frozen one may be inside a
// transaction, so it is first marked dead, which stops new claims, and then disconnected.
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
		// This includes one that froze during its heartbeat, and so holds its row.
		b.Queue("SELECT id, dead FROM longshore.replicas WHERE service = $1 AND (dead OR seen < now() - $2::interval) AND id <> $3", d.service, takeoverAfter, owner).
			Query(func(rows pgx.Rows) (err error) {
				silent, err = pgx.CollectRows(rows, pgx.RowToStructByPos[silentReplica])
				return err
			})
	}); err != nil {
		return err
	}
	for _, other := range silent {
		// These fail while the replica's transactions linger, or if they belong to another role.
		_, _ = d.pool.Exec(ctx, `SELECT pg_terminate_backend(pid) FROM pg_locks
			WHERE locktype = 'advisory' AND classid = $1 AND objid = $2 AND objsubid = 2 AND mode = 'ShareLock' AND granted
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`, uint32(lockReplica), uint32(other.ID))
		if !other.Dead { // it may have been renewing its lease; the next round will tell
			continue
		}
		if err := d.retire(ctx, owner, other.ID, true); errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
	return nil
}

// retire deletes a replica and releases its claims, once its transactions have ended.
func (d *database) retire(ctx context.Context, by, id int64, crashed bool) error {
	return d.transact(ctx, by, func(b *pgx.Batch) {
		b.Queue("SELECT set_config('lock_timeout', '1s', true)")
		if crashed { // a host that leaves may have abandoned a handler with an open transaction
			b.Queue("SELECT pg_advisory_xact_lock($1, $2)", lockReplica, int32(id))
		}
		b.Queue("DELETE FROM longshore.replicas WHERE id = $1", id)
		d.releaseClaims(b, id, crashed)
		if crashed {
			b.Queue("UPDATE longshore.crash_marks SET crashed = now() WHERE service = $1 AND replica = $2", d.service, id)
		} else {
			b.Queue("DELETE FROM longshore.crash_marks WHERE service = $1 AND replica = $2", d.service, id)
		}
	})
}

// purge deletes old crash marks and a batch of expired inbox marks, and returns how many of the latter.
func (d *database) purge(ctx context.Context) (deleted int64) {
	_ = d.transact(ctx, 0, func(b *pgx.Batch) { // see maintain
		b.Queue("DELETE FROM longshore.crash_marks WHERE service = $1 AND crashed < now() - $2::interval", d.service, crashMemory)
		b.Queue(`WITH gone AS (DELETE FROM longshore.inbox WHERE mark = ANY(ARRAY(
			SELECT mark FROM longshore.inbox WHERE service = $1 AND expires < now() ORDER BY expires LIMIT $2 FOR UPDATE SKIP LOCKED)) RETURNING 1)
			SELECT count(*) FROM gone`, d.service, purgeBatch).QueryRow(scanInto(&deleted))
	})
	return deleted
}
