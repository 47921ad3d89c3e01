// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/host/internal/shared"
)

// probeTimeout limits the check whether the database still answers after an inbox transaction has
// lost its connection.
const probeTimeout = 2 * time.Second

// timeoutBySQLState names the settings with which the server disconnects a slow transaction.
var timeoutBySQLState = map[string]string{
	"25P03": "idle_in_transaction_session_timeout",
	"25P04": "transaction_timeout",
}

// timeoutKey is the key in a connection's custom data for the error from timeoutBySQLState.
const timeoutKey = "longshore.timeout"

// noticeTimeouts makes a connection record that it has exceeded a transaction timeout. Only one
// statement gets the server's error, and the handler may not pass it on.
func noticeTimeouts(c *pgconn.Config) {
	onError := c.OnPgError
	c.OnPgError = func(conn *pgconn.PgConn, e *pgconn.PgError) (keepOpen bool) {
		if timeoutBySQLState[e.Code] != "" && e.SeverityUnlocalized == "FATAL" {
			conn.CustomData()[timeoutKey] = e
		}
		return onError == nil || onError(conn, e)
	}
}

// exceededTimeout returns the error with which the server has disconnected conn for a transaction
// timeout, or nil.
func exceededTimeout(conn *pgconn.PgConn) *pgconn.PgError {
	e, _ := conn.CustomData()[timeoutKey].(*pgconn.PgError)
	return e
}

// explain wraps the error of a step so that the host can tell a failure of the handler from one of
// the database. The transaction must still hold its connection.
func (t *inboxTx) explain(step string, err error) error {
	if err == nil {
		return nil
	}
	if e := exceededTimeout(t.raw); e != nil {
		return fmt.Errorf("the database ended the inbox transaction: %w: make the handler faster, or raise %s", e, timeoutBySQLState[e.Code])
	}
	switch {
	case !isUnavailable(err):
		return fmt.Errorf("%s inbox transaction: %w", step, t.db.wrapError(err))
	case t.raw.IsClosed() && t.databaseAnswers():
		return disconnectedError{fmt.Errorf("%s inbox transaction: %w", step, t.db.wrapError(err))}
	}
	return fmt.Errorf("%s inbox transaction: %w: %w", step, shared.ErrUnavailable, t.db.wrapError(err))
}

func (t *inboxTx) databaseAnswers() bool {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	return t.replica.healthy() && t.db.pool.Ping(ctx) == nil
}

// disconnectedError is the loss of one connection to a working database. Its text does not say
// that the database is unavailable.
type disconnectedError struct{ error }

func (e disconnectedError) Unwrap() []error {
	return []error{shared.ErrUnavailable, shared.ErrDisconnected, e.error}
}
