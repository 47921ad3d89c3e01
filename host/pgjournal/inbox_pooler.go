// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
)

// After a pooler runs out of connections, the inbox's limit grows by one step per interval. The
// interval doubles whenever the pooler runs out again, because that aborts some handlers' transactions.
const (
	firstGrowthInterval = 15 * time.Second
	maxGrowthInterval   = 4 * time.Minute
)

// Error text for a heartbeat timeout behind a pooler. A client cannot tell the two possible causes apart.
const (
	poolerCauses = "the connection pooler ran out of server connections or the database stalled"
	poolerFix    = "after a stall, wait for the inbox to grow back; " +
		"otherwise enlarge the pool (default_pool_size in PgBouncer), or lower Workers"
)

var errEvicted = errors.New(poolerCauses + ", so this transaction gave up its connection")

// pooler tracks the transactions that go through a pooler such as PgBouncer. A pooler without free server
// connections makes every client wait. Heartbeats would then time out, which cancels all handlers.
type pooler struct {
	present atomic.Bool

	mu       sync.Mutex
	open     []*pooledTx   // the open transactions, oldest first
	suspects bool          // true if the latest heartbeat timed out, and transactions were therefore evicted
	interval time.Duration // the time between increases of the limit; 0 unless the pooler has run out of connections
	growAt   time.Time
}

// pooledTx is an inbox transaction that has a server connection, or waits for one.
type pooledTx struct {
	socket         net.Conn
	begun, evicted atomic.Bool
}

// detectPooler checks for a pooler, which reports made-up process IDs to its clients.
func (d *database) detectPooler(ctx context.Context) error {
	return d.pool.use(ctx, func(conn *pgx.Conn) error {
		var present bool
		err := conn.QueryRow(ctx, "SELECT pg_backend_pid() <> $1::bigint", int64(conn.PgConn().PID())).Scan(&present)
		d.inbox.pooler.present.Store(present)
		return err
	})
}

func (p *pooler) add(t *pooledTx) {
	if p.present.Load() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.open = append(p.open, t)
	}
}

func (p *pooler) remove(t *pooledTx) {
	if p.present.Load() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.open = slices.DeleteFunc(p.open, func(other *pooledTx) bool { return other == t })
	}
}

// onHeartbeat evicts transactions after a heartbeat times out. If the next heartbeat succeeds, the pooler
// may have caused the timeout, so the inbox's connection limit then grows back more slowly.
func (p *inboxPool) onHeartbeat(succeeded, timedOut bool) {
	s := &p.pooler
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.suspects && succeeded {
		s.interval = min(max(2*s.interval, firstGrowthInterval), maxGrowthInterval)
		s.growAt = time.Now().Add(s.interval)
	}
	s.suspects = timedOut && len(s.open) > 0
	if s.suspects {
		p.evict()
	}
}

// evict disconnects the newest quarter of the open transactions, and all that still wait for a server
// connection, since they would be served before the next heartbeat. The caller holds pooler.mu.
func (p *inboxPool) evict() {
	s := &p.pooler
	kept := slices.DeleteFunc(slices.Clone(s.open), func(t *pooledTx) bool { return !t.begun.Load() })
	limit := min(max(len(kept)*3/4, 1), p.currentLimit())
	p.setLimit(limit)
	kept = kept[:min(limit, len(kept))]
	for _, t := range s.open {
		if !slices.Contains(kept, t) {
			t.evicted.Store(true)
			_ = t.socket.Close() // it may be closed already
		}
	}
	s.open = kept
}

// growBehindPooler raises the inbox's connection limit by one step, if it is time for the next increase.
func (p *inboxPool) growBehindPooler() {
	s := &p.pooler
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case time.Now().Before(s.growAt):
	case !p.isLimited():
		s.interval = 0
	default:
		limit := p.currentLimit()
		p.setLimit(limit + max(limit/4, 1))
		s.growAt = time.Now().Add(s.interval)
	}
}
