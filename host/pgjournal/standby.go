// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

// A successful commit does not prove that a synchronous standby has the data, for two reasons:
//
//   - If the wait for the standby is cancelled, PostgreSQL reports success with a warning. The
//     data is then visible, although only the primary has it. pool.check turns that into an error.
//   - A transaction waits only if it has written to the WAL. A retry of an unconfirmed commit finds
//     its rows and writes nothing, so awaitStandby forces a write. The WAL is replicated in order, so
//     the confirmation then covers everything that the transaction has seen.

var errUnconfirmed = errors.New("the primary has committed, but no standby has confirmed it: check the synchronous standby, and try again")

// awaitStandby is the last statement of a transaction whose success must survive a failover.
var awaitStandby = awaitStandbyIf("TRUE")

// awaitStandbyIf is like awaitStandby, with a SQL condition. It writes to the WAL by locking a
// row that never changes, which leaves nothing to vacuum and is invisible to logical replication.
// An assigned transaction ID alone would not cause a wait.
func awaitStandbyIf(condition string) string {
	return "SELECT " + showWarnings + `, (SELECT version FROM longshore.migrations WHERE version = 1
		AND current_setting('synchronous_standby_names') <> '' AND current_setting('synchronous_commit') <> 'off'
		AND pg_current_xact_id_if_assigned() IS NULL AND ` + condition + " FOR KEY SHARE)"
}

// showWarnings makes the server send warnings during this transaction, even if the role hides them.
const showWarnings = "set_config('client_min_messages', replace(current_setting('client_min_messages'), 'error', 'warning'), true)"

// cancelledWaitKey is the key in a connection's custom data that marks a cancelled wait.
const cancelledWaitKey = "longshore.cancelled_wait"

// noticeCancelledWaits makes a connection record cancelled waits for a standby.
func noticeCancelledWaits(c *pgconn.Config) {
	onNotice := c.OnNotice
	c.OnNotice = func(conn *pgconn.PgConn, n *pgconn.Notice) {
		// The warning has no SQLSTATE of its own, and its text is translated.
		if n.SeverityUnlocalized == "WARNING" && n.Routine == "SyncRepWaitForLSN" {
			conn.CustomData()[cancelledWaitKey] = true
		}
		if onNotice != nil {
			onNotice(conn, n)
		}
	}
}

// takeCancelledWait reports whether a wait was cancelled since the previous call.
func takeCancelledWait(conn *pgconn.PgConn) bool {
	_, cancelled := conn.CustomData()[cancelledWaitKey]
	delete(conn.CustomData(), cancelledWaitKey)
	return cancelled
}
