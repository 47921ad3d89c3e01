// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/plugins/postgres/settings"
)

const (
	// connectTimeout applies to each host, so that a frozen one leaves time for the next.
	connectTimeout = 3 * time.Second
	// connectGrace lets connect_timeout expire first, because its error names the host.
	connectGrace = time.Second
	// callTimeout ends a call on a dead connection, for which the kernel would wait 15 minutes.
	callTimeout = 20 * time.Second
	// lockTimeout frees a connection whose query is blocked by another open transaction.
	lockTimeout = "3s"
)

// cancelledWaitKey is a key in a connection's custom data. It marks a commit that no standby has confirmed.
const cancelledWaitKey = "cancelled_wait"

// database is a pool of connections to the primary. It keeps no state in their sessions, so it
// works through PgBouncer.
type database struct {
	url    core.Secret
	schema string
	pool   *pgxpool.Pool
	open   context.Context //nolint:containedctx // canceled by close
	cancel context.CancelFunc
	// acquireTimeout limits the wait for a connection. It leaves each host its connect_timeout.
	acquireTimeout time.Duration
	server         int64 // start time of the server that answered the first ping; see pgclient.ServerStartSQL
}

func openDatabase(s *settings.Settings) (*database, error) {
	config, err := pgclient.Parse(s.URL.Reveal())
	if err != nil {
		return nil, invalidURL(err)
	}
	db := &database{url: s.URL, schema: cmp.Or(s.Schema, defaultSchema)}
	db.open, db.cancel = context.WithCancel(context.Background())
	config.MaxConns, config.MinConns, config.MinIdleConns = int32(s.MaxConnections), 0, 0 //nolint:gosec // at most 100
	db.configure(config.ConnConfig)
	db.acquireTimeout = max(callTimeout, totalConnectTimeout(&config.ConnConfig.Config)+connectGrace)
	db.pool, err = pgxpool.NewWithConfig(db.open, config)
	if err != nil {
		db.cancel()
		return nil, err
	}
	return db, nil
}

// totalConnectTimeout returns how long a connection attempt takes if no host answers.
func totalConnectTimeout(c *pgconn.Config) time.Duration {
	hosts := map[pgconn.FallbackConfig]bool{{Host: c.Host, Port: c.Port}: true}
	for _, f := range c.Fallbacks { // a host appears twice if TLS is optional
		hosts[pgconn.FallbackConfig{Host: f.Host, Port: f.Port}] = true
	}
	return time.Duration(len(hosts)) * c.ConnectTimeout
}

func (db *database) configure(c *pgx.ConnConfig) {
	c.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol
	c.ConnectTimeout = cmp.Or(c.ConnectTimeout, connectTimeout)
	c.ValidateConnect = requireWritable
	c.RuntimeParams["application_name"] = cmp.Or(c.RuntimeParams["application_name"], "longshore-transport-postgres")
	c.RuntimeParams["client_encoding"] = "UTF8"
	c.RuntimeParams["datestyle"] = "ISO" // pgx can parse only this date style
	c.RuntimeParams["standard_conforming_strings"] = "on"
	c.OnNotice = func(conn *pgconn.PgConn, n *pgconn.Notice) {
		// If the wait for the standby is cancelled, the commit still succeeds. This warning is the only sign.
		if n.Routine == "SyncRepWaitForLSN" {
			conn.CustomData()[cancelledWaitKey] = true
		}
	}
	// pgx opens a new connection to cancel the query of a broken one. That dial must not delay close.
	dial := c.DialFunc
	c.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(db.open, cancel)()
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return newSocket(db.open, conn), nil
	}
}

// inSchema replaces the default schema name in a query or message with the endpoint's schema.
func (db *database) inSchema(text string) string {
	return strings.ReplaceAll(text, defaultSchema, db.schema)
}

// connect opens a connection outside the pool.
func (db *database) connect(ctx context.Context) (*pgx.Conn, error) {
	config := db.pool.Config()
	if err := config.BeforeConnect(ctx, config.ConnConfig); err != nil {
		return nil, err
	}
	return pgx.ConnectConfig(ctx, config.ConnConfig)
}

// explainCutShort adds the fix to the error of a dial that the host's timeout ended before connect_timeout could.
func (db *database) explainCutShort(ctx context.Context, err error) error {
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) || db.pool.Stat().ConstructingConns() == 0 {
		return err
	}
	return fmt.Errorf("%w: the host stopped waiting before connect_timeout had passed for each server; check the servers, "+
		"and lower connect_timeout or raise WithConnectLimit, which applies only at startup", err)
}

// close makes running calls return, and waits for them.
func (db *database) close() {
	// Close idle connections cleanly first, so that the server logs no error.
	for _, conn := range db.pool.AcquireAllIdle(db.open) {
		_ = conn.Conn().Close(db.open)
		conn.Release()
	}
	db.cancel()
	db.pool.Close()
}

// use calls f with a connection, and converts its error for the driver. If ctx ends or the call times
// out, use resets the connection before it returns, so that no more of the query can reach the server.
func (db *database) use(ctx context.Context, f func(context.Context, *pgx.Conn) error) error {
	acquiring, cancel := context.WithTimeout(ctx, db.acquireTimeout)
	conn, err := db.pool.Acquire(acquiring)
	cancel()
	if err != nil {
		return db.convert(err)
	}
	defer conn.Release()
	ctx, cancel = context.WithTimeout(ctx, callTimeout)
	defer cancel()
	raw := conn.Conn().PgConn()
	socket := socketOf(raw)
	delete(raw.CustomData(), cancelledWaitKey)
	err = f(ctx, conn.Conn())
	switch {
	case err != nil && raw.IsClosed():
		socket.reset()
	case err == nil && raw.CustomData()[cancelledWaitKey] != nil:
		err = errUnconfirmed
	}
	return db.convert(err)
}

// call runs a query of one row in its own transaction, and scans the row into results.
func (db *database) call(ctx context.Context, query string, args []any, results ...any) error {
	return db.transact(ctx, func(b *pgx.Batch) { queueRow(b, query, args, results...) })
}

// transact calls the callback to fill a batch, and runs the batch as a transaction. The whole transaction
// is sent in one protocol message, so the server never waits for the client while it holds locks.
func (db *database) transact(ctx context.Context, queue func(*pgx.Batch)) error {
	batch := new(pgx.Batch)
	batch.Queue("SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
	batch.Queue("SET LOCAL lock_timeout = '" + lockTimeout + "'")
	queue(batch)
	for _, q := range batch.QueuedQueries {
		q.SQL = db.inSchema(q.SQL)
	}
	return db.use(ctx, func(ctx context.Context, conn *pgx.Conn) error { return conn.SendBatch(ctx, batch).Close() })
}

// transactOnIndexes is like transact, with the search path and the planner settings of the schema's
// own functions.
func (db *database) transactOnIndexes(ctx context.Context, queue func(*pgx.Batch)) error {
	return db.transact(ctx, func(b *pgx.Batch) {
		for _, setting := range []string{
			"search_path = longshore_queue, pg_temp", "enable_seqscan = off", "enable_bitmapscan = off", "jit = off", "max_parallel_workers_per_gather = 0",
			"enable_memoize = off", // memoizing cannot help, because the lookups by ID never repeat
		} {
			b.Queue("SET LOCAL " + setting)
		}
		queue(b)
	})
}

func queueRow(b *pgx.Batch, query string, args []any, results ...any) {
	b.Queue(query, args...).QueryRow(func(row pgx.Row) error { return row.Scan(results...) })
}

// ping fails if the server has restarted or is no longer the primary, which makes the driver reconnect. A new
// connection can reach a promoted standby while other calls still wait for a frozen primary.
func (db *database) ping(ctx context.Context) error {
	return db.use(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		var readOnly bool
		var server int64
		err := conn.QueryRow(ctx, "SELECT current_setting('transaction_read_only')::bool, "+pgclient.ServerStartSQL).Scan(&readOnly, &server)
		switch {
		case err != nil:
			return err
		case readOnly:
			return errReadOnly
		case db.server == 0:
			db.server = server
		case server != db.server:
			return errServerChanged
		}
		return nil
	})
}

func requireWritable(ctx context.Context, conn *pgconn.PgConn) error {
	err := pgconn.ValidateConnectTargetSessionAttrsReadWrite(ctx, conn)
	if errors.Is(err, pgconn.ErrReadOnlyConnection) {
		return errReadOnly
	}
	return err
}
