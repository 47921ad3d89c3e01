// SPDX-License-Identifier: Apache-2.0

package pgprepare

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// probeTimeout is pgxpool's default timeout for connecting. It is long because a pooler may queue
// the query, and the connection closes after a timeout.
const probeTimeout = 2 * time.Minute

// isDirect reports whether a new connection, which was dialled at began, has a server process of
// its own. PgBouncer, pgcat, Odyssey and Supavisor give their clients made-up process IDs. Pgpool
// and pgagroal pass on a real one, but a process from their pools is older than the connection.
func isDirect(ctx context.Context, conn *pgx.Conn, began time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var (
		pid int64
		age time.Duration
	)
	err := conn.QueryRow(ctx, "SELECT pid, clock_timestamp() - backend_start FROM pg_stat_get_activity(pg_backend_pid())",
		pgx.QueryExecModeExec).Scan(&pid, &age)
	return err == nil && pid == int64(conn.PgConn().PID()) && age <= time.Since(began)
}
