// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/internal/stored"
)

const (
	// ownConnections serve the heartbeat, copies, local retries and the outbox side by side.
	ownConnections = 4
	connectTimeout = 10 * time.Second
	// closeTimeout is how long connections get to close in order.
	closeTimeout = 500 * time.Millisecond
)

// The classes of advisory locks. They spell "LSH" and a number.
const (
	lockMigration int32 = 0x4c534800 + iota
	lockReplica
)

// database is the journal's own connections, for one service.
type database struct {
	pool    *pgxpool.Pool
	sockets *sockets
	service string
	skew    atomic.Int64 // the database's clock minus ours, in nanoseconds

	// Callers wait for these without a connection, so that they leave one for the heartbeat.
	writing   slot // for lockMessages
	searching slot // for Admin's queries
}

func connect(ctx context.Context, from *pgxpool.Pool, service string) (*database, error) {
	if from == nil {
		return nil, errNoPool
	}
	c := from.Config()
	c.MaxConns, c.MinConns, c.MinIdleConns = ownConnections, 0, 0
	c.ConnConfig.ConnectTimeout = cmp.Or(c.ConnConfig.ConnectTimeout, connectTimeout)
	// Unnamed statements work through PgBouncer, and are planned for the table's current size.
	c.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	c.ConnConfig.DescriptionCacheCapacity = max(c.ConnConfig.DescriptionCacheCapacity, 128)
	open := new(sockets)
	c.ConnConfig.DialFunc = open.track(c.ConnConfig.DialFunc)
	pool, err := pgxpool.NewWithConfig(ctx, c)
	return &database{pool: pool, sockets: open, service: service, writing: make(slot, 1), searching: make(slot, 1)}, err
}

func (d *database) close() {
	closed := make(chan struct{})
	go func() { d.pool.Close(); close(closed) }()
	timer := time.NewTimer(closeTimeout)
	defer timer.Stop()
	select {
	case <-closed:
	case <-timer.C:
		d.sockets.closeAll()
	}
}

// transact sends the statements that queue adds in one round trip and one transaction. No lock
// is then held while this process is slow.
//
// A nonzero owner tags the transaction with its replica, so that a takeover can end it. A
// statement that needs the replica to be live must check that with isLive.
func (d *database) transact(ctx context.Context, owner int64, queue func(b *pgx.Batch)) error {
	var b pgx.Batch
	// The role may have another default. This setting ends with the transaction. SET TRANSACTION and
	// SET LOCAL would log a warning each time, because there is no BEGIN.
	b.Queue("SET transaction_isolation = 'read committed'")
	if owner != 0 {
		b.Queue(tagTransaction, lockReplica, int32(owner))
	}
	queue(&b)
	return d.pool.SendBatch(ctx, &b).Close()
}

const tagTransaction = "SELECT pg_advisory_xact_lock_shared($1, $2)"

// unsynced lets a transaction commit without waiting for the disk.
const unsynced = "SELECT set_config('synchronous_commit', 'off', true)"

// isLive returns a condition that the replica with the given ID has not been taken over.
func isLive(id string) string {
	return "EXISTS (SELECT FROM longshore.replicas WHERE id = " + id + " AND NOT dead)"
}

// nanos converts a time of this process to Unix nanoseconds by the database's clock, which all
// replicas share.
func (d *database) nanos(t time.Time) int64 { return stored.Nanos(t.Add(time.Duration(d.skew.Load()))) }

// time reverses nanos.
func (d *database) time(nanos int64) time.Time {
	return time.Unix(0, nanos).Add(-time.Duration(d.skew.Load()))
}

// skewTolerance keeps times exact while the clocks agree.
const skewTolerance = 100 * time.Millisecond

// noteClock corrects the skew if a reading of the database's clock, made between sent and now,
// contradicts it.
func (d *database) noteClock(reading, sent time.Time) {
	least, most := reading.Sub(time.Now().Round(0)), reading.Sub(sent.Round(0))
	if skew := time.Duration(d.skew.Load()); skew < least-skewTolerance || skew > most+skewTolerance {
		d.skew.Store(int64(least + (most-least)/2))
	}
}

// preferIndexes is for queue tables, whose statistics are often from when they were empty or full.
const preferIndexes = `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true), set_config('jit', 'off', true)`
