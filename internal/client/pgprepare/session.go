// SPDX-License-Identifier: Apache-2.0

package pgprepare

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"
)

// sessionKey is the key of the session in a connection's custom data.
const sessionKey = "longshore.prepared"

// replanInterval is the number of queries after which a connection plans its statements again.
// PostgreSQL would keep the plan for an empty table until the table is next analyzed.
const replanInterval = 1000

// session tracks the prepared statements of one direct connection, by their SQL.
type session struct {
	conn     *pgx.Conn
	capacity int             // the maximum number of statements in the map known
	known    map[string]bool // statements that are pending, prepared, or refused by the server
	running  []string        // the plain writes of the current query or batch
	pending  []string        // statements to prepare after the transaction
	stale    []string        // statements to deallocate before the next query
	queries  int             // the number of queries since the plans were last discarded
}

func attachSession(conn *pgx.Conn) {
	s := &session{conn: conn, capacity: conn.Config().StatementCacheCapacity, known: make(map[string]bool)}
	conn.PgConn().CustomData()[sessionKey] = s
}

// sessionOf returns conn's session, or nil if conn does not prepare statements.
func sessionOf(conn *pgx.Conn) *session {
	s, _ := conn.PgConn().CustomData()[sessionKey].(*session)
	return s
}

// Replans reports whether conn is a direct connection, which regularly discards its cached plans.
func Replans(conn *pgx.Conn) bool { return sessionOf(conn) != nil }

func (s *session) rememberRunning() {
	for _, sql := range s.running {
		if !s.known[sql] && len(s.known) < s.capacity {
			s.known[sql] = true
			s.pending = append(s.pending, sql)
		}
	}
}

func (s *session) forgetRunning() {
	for _, sql := range s.running {
		s.forget(sql)
	}
}

func (s *session) forgetAll() {
	s.running = nil
	for sql := range s.known {
		s.forget(sql)
	}
}

func (s *session) forget(sql string) {
	if s.known[sql] {
		delete(s.known, sql)
		s.pending = slices.DeleteFunc(s.pending, func(other string) bool { return other == sql })
		s.stale = append(s.stale, sql)
	}
}

// deallocateStale deallocates the stale statements. It also works in an aborted transaction.
func (s *session) deallocateStale(ctx context.Context) {
	for len(s.stale) > 0 && s.conn.Deallocate(ctx, s.stale[0]) == nil { // errors are not reported here, because the caller's query will fail too
		s.stale = s.stale[1:]
	}
}

// maintain runs after a successful query. It prepares the pending statements and discards old plans.
// It skips both inside the application's transaction, which an error would abort.
func (s *session) maintain(ctx context.Context) error {
	const idle = 'I'
	s.queries++
	if s.conn.PgConn().TxStatus() != idle {
		return nil
	}
	if err := ctx.Err(); err != nil { // preparing with a cancelled context would close the connection
		return err
	}
	var errs []error
	for _, sql := range s.pending {
		errs = append(errs, s.prepare(ctx, sql))
	}
	s.pending = nil
	if s.queries >= replanInterval {
		s.queries = 0
		errs = append(errs, s.conn.PgConn().Exec(ctx, "DISCARD PLANS").Close())
	}
	return errors.Join(errs...)
}

// prepare prepares sql in a transaction with a tiny lock timeout, so that a locked table cannot block
// the application, whose own statement has finished. The prepared statement survives the rollback.
func (s *session) prepare(ctx context.Context, sql string) error {
	raw := s.conn.PgConn()
	err := raw.Exec(ctx, "BEGIN; SET LOCAL lock_timeout = '1ms'").Close()
	if err == nil {
		_, err = s.conn.Prepare(ctx, sql, sql)
	}
	if raw.Exec(ctx, "ROLLBACK").Close() != nil {
		_ = raw.Close(ctx) // the application must not continue in this transaction
	}
	return err
}
