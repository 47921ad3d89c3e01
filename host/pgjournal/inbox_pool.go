// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"database/sql/driver"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// inboxPool is the connection pool for inbox transactions. Once the server has run out of connections,
// the pool stays below its configured size, so that the journal and new replicas can connect.
type inboxPool struct {
	*pool
	connector driver.Connector // exposes the embedded pool to database/sql
	sqlDB     *sqlDB
	slots     chan struct{} // a semaphore with one element per connection in use or withdrawn slot
	waited    atomic.Bool   // true if a transaction has waited for a slot since the last takeShortage call
	waiting   atomic.Int32  // the number of transactions that are waiting for a slot
	pooler    pooler

	mu        sync.Mutex
	limit     int // the most connections that may be in use; at least 1
	withdrawn int // the number of slots kept filled to enforce limit; grows to cap(slots) - limit as transactions end
}

func newInboxPool(p *pool) *inboxPool {
	size := int(p.Stat().MaxConns())
	return &inboxPool{pool: p, connector: stdlib.GetPoolConnector(p.Pool), sqlDB: newSQLDB(), slots: make(chan struct{}, size), limit: size}
}

func (p *inboxPool) close() {
	_ = p.sqlDB.Close() // the error can be ignored, because p.pool owns the connections
	p.pool.close()
}

// acquire returns a connection, which must be passed to release. If ctx ends while the database is
// healthy and all connections are in use, the error matches shared.ErrPoolFull. It always uses package
// stdlib, because stdlib cannot wrap an existing connection later, if a handler calls InboxSQLTx.
func (p *inboxPool) acquire(ctx context.Context, healthy func() bool) (*stdlib.Conn, error) {
	if err := p.takeSlot(ctx); err != nil {
		if !healthy() || p.Stat().ConstructingConns() > 0 {
			return nil, err
		}
		if shortage := p.shortage(); shortage != nil {
			return nil, fmt.Errorf("%w: %w", shared.ErrPoolFull, shortage)
		}
		return nil, fmt.Errorf("%w (%d): raise pool_max_conns, or lower Workers", shared.ErrPoolFull, cap(p.slots))
	}
	conn, err := acquireSQLConn(ctx, p.connector)
	if err != nil && !p.withdrawSlot() {
		<-p.slots
	}
	if isTooManyConnections(err) {
		p.waited.Store(true)
		p.giveWay()
	}
	return conn, err
}

func (p *inboxPool) release(conn *stdlib.Conn) {
	withdrawn := p.withdrawSlot()
	if withdrawn {
		discard(conn.Conn())
	}
	_ = conn.Close() // Close only returns the connection to the pool
	if !withdrawn {
		<-p.slots
	}
}

func (p *inboxPool) takeSlot(ctx context.Context) error {
	select {
	case p.slots <- struct{}{}:
		return nil
	default:
	}
	p.waited.Store(true)
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	select {
	case p.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// withdrawSlot takes the caller's slot out of use if more slots are usable than the limit allows.
func (p *inboxPool) withdrawSlot() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	surplus := p.withdrawn < cap(p.slots)-p.limit
	if surplus {
		p.withdrawn++
	}
	return surplus
}

// discard closes a connection, so that its pool does not keep it.
func discard(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = conn.Close(ctx) // the socket is closed even after an error
}

// setLimit changes how many connections may be open. Excess connections close when their transactions end.
func (p *inboxPool) setLimit(limit int) {
	limit = min(max(limit, 1), cap(p.slots))
	p.resizeSlots(limit)
	surplus := p.open() - limit
	if surplus <= 0 {
		return
	}
	for i, conn := range p.AcquireAllIdle(context.Background()) {
		if i < surplus {
			discard(conn.Conn())
		}
		conn.Release()
	}
}

func (p *inboxPool) resizeSlots(limit int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit = limit
	for ; p.withdrawn > cap(p.slots)-limit; p.withdrawn-- {
		<-p.slots
	}
	for ; p.withdrawn < cap(p.slots)-limit; p.withdrawn++ {
		select {
		case p.slots <- struct{}{}:
		default:
			return
		}
	}
}

func (p *inboxPool) currentLimit() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.limit
}

func (p *inboxPool) isLimited() bool { return p.currentLimit() < cap(p.slots) }

func (p *inboxPool) open() int {
	stat := p.Stat()
	return int(stat.TotalConns() - stat.ConstructingConns())
}

// shortage returns an error that explains why the limit is below the pool's size, or nil if it is not.
func (p *inboxPool) shortage() error {
	if !p.isLimited() {
		return nil
	}
	if p.pooler.present.Load() {
		return fmt.Errorf("%s, so the inbox uses only %d of its %d connections: %s", poolerCauses, p.currentLimit(), cap(p.slots), poolerFix)
	}
	return fmt.Errorf("the database is short of connections, so the inbox uses only %d of its %d: %s", p.currentLimit(), cap(p.slots), connectionLimitFix)
}

// takeShortage is like shortage, but returns nil unless a transaction has waited since its last call.
func (p *inboxPool) takeShortage() error {
	if !p.waited.Swap(false) && p.waiting.Load() == 0 {
		return nil
	}
	return p.shortage()
}
