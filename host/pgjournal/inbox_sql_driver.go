// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/base/guard"
)

var (
	errOnlyInbox = errors.New("this *sql.DB serves only inbox transactions: use pgjournal.InboxSQLTx, or a database handle of your own")
	errNoContext = errors.New("the driver needs a context: use package database/sql")
)

// sqlDB serves both the inbox's transactions and the application's other queries. They must share one
// *sql.DB, because a transaction accepts only statements that its own *sql.DB has prepared. Package
// stdlib runs the statements and converts their values.
type sqlDB struct {
	*sql.DB
	pool atomic.Pointer[pgxpool.Pool] // runs the queries outside inbox transactions

	mu     sync.Mutex
	loans  int
	limit  int // the limit that the application set with SetMaxOpenConns, or 0
	raised int // the higher limit that countLoans has set in its place
}

func newSQLDB() *sqlDB {
	db := new(sqlDB)
	db.DB = sql.OpenDB(sqlConnector{db})
	return db
}

// SQLDB returns the inbox's *sql.DB, for package service. Its queries outside the inbox then use pool.
// It closes with the journal.
func (s sharedStore) SQLDB(pool *pgxpool.Pool) *sql.DB {
	db := s.j.db.inbox.sqlDB
	db.pool.Store(pool)
	return db.DB
}

// borrow returns a *sql.Conn on the inbox connection that l lends, and a function that closes it. It falls back
// to a temporary *sql.DB if db is nil, is closed, or has no free connection before ctx ends.
func (db *sqlDB) borrow(ctx context.Context, l *loan) (_ *sql.Conn, giveBack func()) {
	if db != nil {
		db.countLoans(1)
		if conn, err := db.Conn(ctx); err == nil {
			_ = conn.Raw(l.attach) // fails only if conn is closed
			return conn, func() {
				_ = conn.Close() // fails only if conn is already closed
				db.countLoans(-1)
			}
		}
		db.countLoans(-1)
	}
	own := newSQLDB()
	defer own.Close() //nolint:errcheck // Close leaves the borrowed connection open
	return own.borrow(context.Background(), l)
}

// countLoans raises the application's SetMaxOpenConns limit by one for each connection that an inbox
// transaction has lent. Otherwise handlers could hold all connections, and wait forever for one more.
func (db *sqlDB) countLoans(change int) {
	db.mu.Lock()
	defer db.mu.Unlock()
	if current := db.Stats().MaxOpenConnections; current != db.raised {
		db.limit = current
	}
	db.loans += change
	db.raised = 0
	if db.limit > 0 {
		db.raised = db.limit + db.loans
		db.SetMaxOpenConns(db.raised)
	}
}

// loan lends an inbox transaction's connection to database/sql. It implements driver.Tx, but cannot
// end the transaction.
type loan struct {
	lend     lendFunc
	finished *atomic.Bool // set by Commit and Rollback
}

func (l *loan) attach(driverConn any) error {
	driverConn.(*sqlConn).loan = l
	return nil
}

func (l *loan) Commit() error { return l.Rollback() }

func (l *loan) Rollback() error {
	l.finished.Store(true)
	return errHostOwnsTx
}

// acquireSQLConn takes a connection from a connector made by stdlib.GetPoolConnector. Closing the
// connection returns it to the pool.
func acquireSQLConn(ctx context.Context, pool driver.Connector) (*stdlib.Conn, error) {
	conn, err := pool.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return conn.(*stdlib.Conn), nil
}

type sqlConnector struct{ db *sqlDB }

func (c sqlConnector) Connect(context.Context) (driver.Conn, error) { return &sqlConn{db: c.db}, nil }
func (sqlConnector) Driver() driver.Driver                          { return stdlib.GetDefaultDriver() }

// sqlConn is a driver.Conn that starts without a database connection. It either borrows an inbox
// transaction's connection (a loan), or takes one from the pool for its first statement.
type sqlConn struct {
	db     *sqlDB
	loan   *loan
	pooled *stdlib.Conn
}

func (c *sqlConn) connFor(ctx context.Context, query string) (_ *stdlib.Conn, err error) {
	switch pool := c.db.pool.Load(); {
	case c.loan != nil:
		return c.loan.lend(query)
	case pool == nil:
		return nil, errOnlyInbox
	case c.pooled == nil:
		c.pooled, err = acquireSQLConn(ctx, stdlib.GetPoolConnector(pool))
	}
	return c.pooled, err
}

// IsValid returns false, so that database/sql never reuses the connection, whatever SetMaxIdleConns allows. An
// inbox transaction's connection must not be reused, and the pgx pool already keeps idle connections.
func (*sqlConn) IsValid() bool { return false }

func (c *sqlConn) Close() error {
	if c.pooled == nil {
		return nil
	}
	return c.pooled.Close()
}

func (c *sqlConn) BeginTx(ctx context.Context, opts driver.TxOptions) (driver.Tx, error) {
	if c.loan != nil {
		return c.loan, nil
	}
	conn, err := c.connFor(ctx, "")
	if err != nil {
		return nil, err
	}
	return conn.BeginTx(ctx, opts)
}

func (c *sqlConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	conn, err := c.connFor(ctx, query)
	if err != nil {
		return nil, err
	}
	return conn.ExecContext(ctx, query, args)
}

func (c *sqlConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (rows driver.Rows, err error) {
	conn, err := c.connFor(ctx, query)
	if err != nil {
		return nil, err
	}
	// Recover from a panic in an argument's Value method, or database/sql would never release the connection.
	if p := guard.Call(func() { rows, err = conn.QueryContext(ctx, query, args) }); p != nil {
		return nil, (*host.PanicError)(p)
	}
	return rows, err
}

func (c *sqlConn) Ping(ctx context.Context) error {
	conn, err := c.connFor(ctx, "")
	if err != nil {
		return err
	}
	return conn.Ping(ctx)
}

// CheckNamedValue leaves the conversion of all arguments to pgx.
func (*sqlConn) CheckNamedValue(*driver.NamedValue) error { return nil }

func (c *sqlConn) Prepare(query string) (driver.Stmt, error) { return sqlStmt{c, query}, nil }
func (*sqlConn) Begin() (driver.Tx, error)                   { return nil, errNoContext }

// sqlStmt is only the text of a statement. Package stdlib would prepare it by name in every query
// mode. That takes two more round trips for each use, and fails behind a pooler.
type sqlStmt struct {
	conn  *sqlConn
	query string
}

func (s sqlStmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return s.conn.ExecContext(ctx, s.query, args)
}

func (s sqlStmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.QueryContext(ctx, s.query, args)
}

func (sqlStmt) NumInput() int                              { return -1 } // pgx checks the number of arguments
func (sqlStmt) Close() error                               { return nil }
func (sqlStmt) Exec([]driver.Value) (driver.Result, error) { return nil, errNoContext }
func (sqlStmt) Query([]driver.Value) (driver.Rows, error)  { return nil, errNoContext }
