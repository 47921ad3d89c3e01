// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/client/pgprepare"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// poolSize allows one connection each for the heartbeat, copies, local retries and the outbox.
const poolSize = 4

// The first keys of the journal's advisory locks. Their bytes spell "LSH", followed by
// a number.
const (
	lockMigration int32 = 0x4c534800 + iota
	lockReplica
)

// database holds the journal's own connections, for one service.
type database struct {
	pool    *pool
	inbox   *inboxPool // the pool for handlers' statements; it has the application pool's size and query mode
	primary pgclient.PrimaryFinder
	service string
	skew    atomic.Int64 // the database's clock minus ours, in nanoseconds

	abandoned abandonedTxs
	writes    shared.OutboxWrites
	locks     lockWatch
	sizes     tableSizes
	keyLanes  atomic.Bool // true if outbox messages are ordered by key across destinations

	standbyMissing atomic.Bool // true if heartbeats fail because no synchronous standby is connected

	// Callers wait for these locks before they take a connection, so that one stays
	// free for the heartbeat.
	writeLock    contextMutex // held by writes that call lockMessages
	searchLock   contextMutex // held by admin queries
	scheduleLock contextMutex // held by all other operations on named messages

	// bucketLock makes all rate limits share one connection. That may be the last free connection, so
	// their queries have a short timeout.
	bucketLock contextMutex
}

func connect(ctx context.Context, from *pgxpool.Pool, service string) (*database, error) {
	if from == nil {
		return nil, errNoPool
	}
	c := from.Config()
	c.MaxConns = poolSize
	// Unnamed statements work through PgBouncer, and are planned for the table's current size.
	// For the same reasons, remove the tracer that prepares the application's statements.
	c.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	if _, prepares := c.ConnConfig.Tracer.(*pgprepare.Tracer); prepares {
		c.ConnConfig.Tracer = nil
	}
	pgclient.ReserveDescriptionCache(c.ConnConfig)
	d := &database{
		service: service, writeLock: make(contextMutex, 1), searchLock: make(contextMutex, 1),
		scheduleLock: make(contextMutex, 1), bucketLock: make(contextMutex, 1),
	}
	d.locks.reportAfter, d.locks.began = reportLockAfter, map[txTag]time.Time{}
	var err error
	if d.pool, err = newPrimaryPool(ctx, c, &d.primary); err != nil {
		return nil, err
	}
	inbox, err := newPrimaryPool(ctx, withSessionSetup(from.Config()), &d.primary)
	if err != nil {
		d.pool.close()
		return nil, err
	}
	d.inbox = newInboxPool(inbox)
	d.pool.makeRoom = d.inbox.giveWay
	return d, nil
}

func (d *database) close() {
	var both sync.WaitGroup
	both.Go(d.pool.close)
	both.Go(d.inbox.close)
	both.Wait()
}

// IsServer implements shared.Store. If a URL has several hosts, only the first is compared.
func (s sharedStore) IsServer(text string) bool {
	other, err := pgclient.Parse(text)
	if err != nil {
		return false
	}
	own := s.j.db.pool.Config().ConnConfig
	return other.ConnConfig.Host == own.Host && other.ConnConfig.Port == own.Port
}

// transact runs the statements that the queue function adds to a batch, in one
// transaction and one round trip. A slow process therefore cannot hold locks between
// statements.
//
// A nonzero owner tags the transaction with that replica ID, so that a takeover can
// terminate it. A statement that needs the replica to be live must check that with
// isLiveSQL.
func (d *database) transact(ctx context.Context, owner int64, queue func(b *pgx.Batch)) error {
	var b pgx.Batch
	// Set the isolation level, because the role may have another default. The setting
	// ends with the transaction. SET TRANSACTION and SET LOCAL would log a warning each
	// time, because the batch has no BEGIN.
	b.Queue("SET transaction_isolation = 'read committed'")
	tag := newTxTag()
	if owner != 0 {
		b.Queue(tagTransaction, lockReplica, int32(owner), int64(tag))
	}
	d.locks.begin(tag)
	defer d.locks.end(tag)
	queue(&b)
	return d.pool.use(ctx, func(conn *pgx.Conn) error {
		defer d.abandoned.addIfBroken(tag, conn.PgConn())
		return conn.SendBatch(ctx, &b).Close()
	})
}

const tagTransaction = "SELECT pg_advisory_xact_lock_shared($1, $2), pg_advisory_xact_lock_shared($3)"

// transactDurably is like transact, for a commit that must survive a crash or a failover. It waits for a
// synchronous standby even if nothing changes. A batch that includes asyncCommit does not wait at all.
func (d *database) transactDurably(ctx context.Context, owner int64, queue func(b *pgx.Batch)) error {
	return d.transact(ctx, owner, func(b *pgx.Batch) {
		b.Queue("SELECT " + pgclient.FlushCommitSQL)
		queue(b)
		b.Queue(awaitStandby)
	})
}

// asyncCommit lets a transaction commit without waiting for the disk.
const asyncCommit = "SELECT set_config('synchronous_commit', 'off', true)"

// isLiveSQL returns a SQL condition that is true unless the replica with the given ID has been taken over.
func isLiveSQL(id string) string {
	return "EXISTS (SELECT FROM longshore.replicas WHERE id = " + id + " AND NOT dead)"
}

// toDBNanos converts a time of this process to Unix nanoseconds by the database's clock, which all
// replicas share.
func (d *database) toDBNanos(t time.Time) int64 {
	return stored.Nanos(t.Add(time.Duration(d.skew.Load())))
}

// fromDBNanos is the inverse of toDBNanos.
func (d *database) fromDBNanos(nanos int64) time.Time {
	return time.Unix(0, nanos).Add(-time.Duration(d.skew.Load()))
}

// ClockLag implements shared.Clock.
func (s sharedStore) ClockLag() time.Duration { return s.j.db.clockLag() }

func (d *database) clockLag() time.Duration { return max(-time.Duration(d.skew.Load()), 0) }

// skewTolerance is the largest clock difference that is ignored. While the clocks
// roughly agree, times are therefore stored unchanged.
const skewTolerance = 100 * time.Millisecond

// updateSkew corrects d.skew from a reading of the database's clock. The query for the reading was sent at
// the local time given, and has just returned. d.skew is kept if it is consistent with the reading.
func (d *database) updateSkew(reading, sent time.Time) {
	least, most := reading.Sub(time.Now().Round(0)), reading.Sub(sent.Round(0))
	if skew := time.Duration(d.skew.Load()); skew < least-skewTolerance || skew > most+skewTolerance {
		d.skew.Store(int64(least + (most-least)/2))
	}
}

// preferIndexes makes the planner use index scans. The queue tables fill and empty
// quickly, so their statistics are often out of date.
const preferIndexes = `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true), set_config('jit', 'off', true)`
