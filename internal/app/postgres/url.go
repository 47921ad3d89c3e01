// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/client/deadpeer"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/client/pgprepare"
)

// pingTimeout limits the check of an idle connection, after which the pool tries another.
const pingTimeout = 5 * time.Second

// searchInterval is the least time between two searches for a writable server. A refused write waits as long
// for the search, so that its retry can use a new connection.
const searchInterval = time.Second

// inboxConnections is the default limit of the inbox's pool. Connections open on demand, so a
// service has no more of them than it has inbox workers.
const inboxConnections = 16

// appPool is the pool for the application's queries.
type appPool struct {
	*pgxpool.Pool
	onStandby  chan struct{} // signals that a connection has reached a standby
	stopSearch context.CancelFunc
	searching  sync.WaitGroup
}

// newPool returns a pool that has not connected yet. It follows a failover by trying the journal's primary first.
// It does not refuse a standby, which can still serve reads, and a busy pooler would delay
// that check past connect_timeout.
func newPool(ctx context.Context, url string, primary *pgclient.PrimaryFinder) (*appPool, error) {
	c, err := parse(url)
	if err != nil {
		return nil, err
	}
	c.PingTimeout = cmp.Or(c.PingTimeout, pingTimeout)
	dial := c.ConnConfig.DialFunc
	c.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err == nil {
			deadpeer.Watch(conn)
		}
		return conn, err
	}
	pool := &appPool{onStandby: make(chan struct{}, 1)}
	if !choosesServer(url, c) {
		beforeConnect(c, primary.Prefer)
		c.ConnConfig.AfterConnect = pgclient.InSequence(c.ConnConfig.AfterConnect, pool.noteStandby)
	}
	onError, search := c.ConnConfig.OnPgError, &writableSearch{config: c, limit: rate.NewLimiter(rate.Every(searchInterval), 1)}
	c.ConnConfig.OnPgError = func(conn *pgconn.PgConn, e *pgconn.PgError) (keepOpen bool) {
		if pgclient.IsReadOnly(e) {
			search.start(pool.Reset) // connections that are in use stay open until they are released
		}
		return onError(conn, e)
	}
	pool.Pool, err = pgxpool.NewWithConfig(ctx, c)
	if err != nil {
		return nil, err
	}
	ctx, pool.stopSearch = context.WithCancel(context.WithoutCancel(ctx))
	pool.searching.Go(func() { pool.returnToPrimary(ctx, primary) })
	return pool, nil
}

// Close closes the pool's connections, and waits for those that are in use.
func (p *appPool) Close() {
	p.stopSearch()
	p.searching.Wait()
	p.Pool.Close()
}

// noteStandby starts the search for the primary if conn has reached a standby. It costs no query on a primary.
func (p *appPool) noteStandby(ctx context.Context, conn *pgconn.PgConn) error {
	if conn.ParameterStatus("in_hot_standby") != "on" {
		return nil
	}
	// Ask the server too, because a pooler can repeat the status from before a promotion.
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	err := pgconn.ValidateConnectTargetSessionAttrsPrimary(ctx, conn)
	if !errors.Is(err, pgconn.ErrStandbyConnection) {
		return err
	}
	select {
	case p.onStandby <- struct{}{}:
	default:
	}
	return nil
}

// returnToPrimary replaces connections to a standby as soon as a primary answers. A pool that only reads
// gets no error from a standby, and would miss committed rows until its connections expire.
func (p *appPool) returnToPrimary(ctx context.Context, primary *pgclient.PrimaryFinder) {
	for {
		select {
		case <-p.onStandby:
		case <-ctx.Done():
			return
		}
		if !p.awaitPrimary(ctx, primary) {
			return
		}
		select {
		case <-p.onStandby: // Reset replaces that connection too
		default:
		}
		p.Reset()
	}
}

// awaitPrimary waits until a primary accepts a connection. It returns false if ctx ends first.
func (p *appPool) awaitPrimary(ctx context.Context, primary *pgclient.PrimaryFinder) bool {
	for backoff.Sleep(ctx, searchInterval) {
		if tryConnect(ctx, p.Config(), primary.Configure) == nil {
			return true
		}
	}
	return false
}

// writableSearch finds out whether a pool's new connections could write. A database can stay read-only for
// hours, and replacing the connections would then only slow its reads.
type writableSearch struct {
	config  *pgxpool.Config
	limit   *rate.Limiter
	running sync.Mutex
}

// start calls found if a new connection can write. It does nothing if a search is running or has just begun.
func (s *writableSearch) start(found func()) {
	if !s.limit.Allow() || !s.running.TryLock() {
		return
	}
	waiting, done := context.WithTimeout(context.Background(), searchInterval)
	go func() {
		defer done()
		defer s.running.Unlock()
		if tryConnect(context.Background(), s.config, requireWritable) == nil {
			found()
		}
	}()
	<-waiting.Done()
}

func requireWritable(c *pgconn.Config) {
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, pgclient.ConnectTimeout)
	c.ValidateConnect = pgclient.InSequence(c.ValidateConnect, pgconn.ValidateConnectTargetSessionAttrsReadWrite)
}

// tryConnect opens and closes one connection outside a pool.
func tryConnect(ctx context.Context, pool *pgxpool.Config, configure func(*pgconn.Config)) error {
	config := pool.ConnConfig.Copy()
	if err := pool.BeforeConnect(ctx, config); err != nil {
		return err
	}
	configure(&config.Config)
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if err == nil {
		_ = conn.Close(ctx)
	}
	return err
}

// choosesServer reports whether the user has set target_session_attrs. The value "any" leaves no trace in c.
func choosesServer(url string, c *pgxpool.Config) bool {
	return c.ConnConfig.ValidateConnect != nil || strings.Contains(url, "target_session_attrs") || os.Getenv("PGTARGETSESSIONATTRS") != ""
}

// beforeConnect makes a pool call configure for each new connection.
func beforeConnect(c *pgxpool.Config, configure func(*pgconn.Config)) {
	next := c.BeforeConnect
	c.BeforeConnect = func(ctx context.Context, conn *pgx.ConnConfig) error {
		configure(&conn.Config)
		return next(ctx, conn)
	}
}

// newJournalTemplate returns a pool that never connects, for package pgjournal to copy. The inbox
// can then have more connections than the application's pool. The copies connect only to the primary,
// and record its address in primary.
func newJournalTemplate(ctx context.Context, url string, primary *pgclient.PrimaryFinder) (*pgxpool.Pool, error) {
	c, err := parse(url)
	if err != nil {
		return nil, err
	}
	if pgclient.Setting(url, "pool_max_conns") == "" {
		c.MaxConns = max(c.MaxConns, inboxConnections) // pgx's default is the number of CPUs
	}
	c.MinConns, c.MinIdleConns = 0, 0
	beforeConnect(c, primary.Learn)
	return pgxpool.NewWithConfig(ctx, c)
}

// parse adds the defaults of a service to a connection string.
func parse(url string) (*pgxpool.Config, error) {
	c, err := pgclient.Parse(url)
	if err != nil {
		return nil, err
	}
	conn := c.ConnConfig
	if pgclient.Setting(url, "default_query_exec_mode") == "" {
		conn.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe // this mode also works through PgBouncer
		conn.Tracer = new(pgprepare.Tracer)
	}
	isOtherHost := func(f *pgconn.FallbackConfig) bool { return f.Host != conn.Host || f.Port != conn.Port }
	if conn.ConnectTimeout == 0 && slices.ContainsFunc(conn.Fallbacks, isOtherHost) {
		conn.ConnectTimeout = pgclient.NextHostTimeout // pgx would wait two minutes for a frozen host
	}
	return c, nil
}
