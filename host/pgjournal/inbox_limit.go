// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// fairShare returns the inbox's connection limit. free is how many more connections the server would accept.
// The limit leaves poolSize connections for a journal, and a fifth of the rest unused. An inbox with many
// connections therefore closes some, while one with few can still open more.
func (p *inboxPool) fairShare(free int) int { return (p.open() + free - poolSize) * 4 / 5 }

// giveWay lowers the limit after the server has refused a connection.
func (p *inboxPool) giveWay() { p.setLimit(min(p.currentLimit(), p.fairShare(0))) }

// limitInbox lowers the inbox's connection limit to fairShare once the server runs out of connections, until
// fairShare covers the whole pool again. Each replica counts the free connections itself, because a replica
// that cannot connect has no way to notify the others.
//
// There is no limit before that, because a fixed share would slow down services that have enough connections.
func (d *database) limitInbox(ctx context.Context) {
	p := d.inbox
	if p.open() == 0 && !p.isLimited() {
		return
	}
	var free int
	err := d.pool.use(ctx, func(conn *pgx.Conn) error {
		return conn.QueryRow(ctx, countFreeConnections, int64(conn.PgConn().PID())).Scan(&free)
	})
	switch {
	case errors.Is(err, pgx.ErrNoRows): // a pooler hides the number of free connections
		p.growBehindPooler()
	case err == nil && (free <= 0 || p.isLimited()):
		p.setLimit(p.fairShare(free))
	}
}

// countFreeConnections returns how many more connections the server would accept from this role to
// this database. It returns no row behind a pooler, which gives its clients made-up process IDs.
const countFreeConnections = `SELECT least(
		current_setting('max_connections')::int - count(*) - CASE WHEN rolsuper THEN 0 ELSE
			current_setting('superuser_reserved_connections')::int + coalesce(current_setting('reserved_connections', true)::int, 0) END,
		CASE WHEN NOT rolsuper THEN nullif(rolconnlimit, -1) - count(*) FILTER (WHERE a.usename = rolname) END,
		CASE WHEN NOT rolsuper THEN nullif(datconnlimit, -1) - count(*) FILTER (WHERE a.datid = d.oid) END)
	FROM pg_stat_activity a, pg_roles, pg_database d
	WHERE a.datid IS NOT NULL AND a.usesysid IS NOT NULL AND rolname = session_user AND d.datname = current_database()
		AND pg_backend_pid() = $1::bigint
	GROUP BY rolsuper, rolconnlimit, datconnlimit`
