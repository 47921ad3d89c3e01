// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

// probeTimeout is how long to wait for the database to answer a probe, after an inbox transaction has
// lost its connection.
const probeTimeout = 2 * time.Second

// timeoutBySQLState names the settings with which the server disconnects a slow transaction.
var timeoutBySQLState = map[string]string{
	"25P03": "idle_in_transaction_session_timeout",
	"25P04": "transaction_timeout",
}

// The keys in a connection's custom data under which noticeTxErrors records errors.
const (
	timeoutKey       = "longshore.timeout"
	conflictKey      = "longshore.conflict"
	lateIsolationKey = "longshore.late_isolation"
)

// noticeTxErrors makes a connection record transaction timeouts, conflicts and failed changes of the
// isolation level. The server reports each error only once, and the handler may swallow it.
func noticeTxErrors(c *pgconn.Config) {
	onError := c.OnPgError
	c.OnPgError = func(conn *pgconn.PgConn, e *pgconn.PgError) (keepOpen bool) {
		if timeoutBySQLState[e.Code] != "" && e.SeverityUnlocalized == "FATAL" {
			conn.CustomData()[timeoutKey] = e
		}
		if isConflict(e) {
			conn.CustomData()[conflictKey] = e
		}
		if isLateIsolation(e) {
			conn.CustomData()[lateIsolationKey] = e
		}
		return onError == nil || onError(conn, e)
	}
}

// exceededTimeout returns the server's error if it disconnected conn because a transaction timed out, or nil.
func exceededTimeout(conn *pgconn.PgConn) *pgconn.PgError {
	e, _ := conn.CustomData()[timeoutKey].(*pgconn.PgError)
	return e
}

// metConflict returns the serialization failure or deadlock of conn's transaction, or nil.
func metConflict(conn *pgconn.PgConn) *pgconn.PgError {
	e, _ := conn.CustomData()[conflictKey].(*pgconn.PgError)
	return e
}

// isLateIsolation reports whether e refuses to change the isolation level after a query. Other
// statements that cannot run in a transaction, such as VACUUM, have the same SQLSTATE.
func isLateIsolation(e *pgconn.PgError) bool {
	return e.Code == "25001" && e.Routine == "call_enum_check_hook"
}

// triedIsolation returns the error from an attempt to change the transaction's isolation level, or nil.
func triedIsolation(conn *pgconn.PgConn) *pgconn.PgError {
	e, _ := conn.CustomData()[lateIsolationKey].(*pgconn.PgError)
	return e
}

func forgetTxErrors(conn *pgconn.PgConn) {
	delete(conn.CustomData(), conflictKey)
	delete(conn.CustomData(), lateIsolationKey)
}

// explain wraps an error of the inbox transaction so that the host can distinguish handler failures from
// database failures. Call it before the transaction's connection is released.
func (t *inboxTx) explain(step string, err error) error {
	if err == nil {
		return nil
	}
	if t.pooled.evicted.Load() {
		return unavailableError{errEvicted}
	}
	if e := exceededTimeout(t.raw); e != nil {
		return fmt.Errorf("the database ended the inbox transaction: %w: make the handler faster, or raise %s", e, timeoutBySQLState[e.Code])
	}
	switch conflict := metConflict(t.raw); {
	case !isUnavailable(err) && conflict != nil:
		return fmt.Errorf("%w: %w", shared.ErrConflict, conflict)
	case !isUnavailable(err) && triedIsolation(t.raw) != nil:
		return errors.New("a handler cannot change the isolation level of the inbox transaction: pass host.InboxIsolation to host.Inbox")
	case !isUnavailable(err):
		return fmt.Errorf("%s inbox transaction: %w", step, t.db.wrapError(err))
	case t.raw.IsClosed() && t.databaseAnswers():
		return disconnectedError{unavailableError{fmt.Errorf("%s inbox transaction: %w", step, t.db.wrapError(err))}}
	}
	return fmt.Errorf("%s inbox transaction: %w: %w", step, shared.ErrUnavailable, t.db.wrapError(err))
}

func (t *inboxTx) databaseAnswers() bool {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	return t.replica.healthy() && t.db.pool.ping(ctx) == nil
}

// unavailableError matches shared.ErrUnavailable, but its text does not claim that the database is
// down, because it may not be.
type unavailableError struct{ error }

func (e unavailableError) Unwrap() []error { return []error{shared.ErrUnavailable, e.error} }

// disconnectedError means that one connection was lost although the database still works.
type disconnectedError struct{ error }

func (e disconnectedError) Unwrap() []error { return []error{shared.ErrDisconnected, e.error} }
