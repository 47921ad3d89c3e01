// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/host/internal/health/diagnosis"
	"github.com/longshore-go/longshore/internal/client/pgclient"
)

// fixBySQLState has advice for the SQLSTATE codes that a configuration or an operator can cause.
var fixBySQLState = map[string]string{
	"28000": "check the user name, and the server's pg_hba.conf",
	"28P01": "check the user name and password",
	"3D000": "create the database, or correct its name",
	"42501": `grant the privileges in docs/reference/postgres.md, and run "longshore journal migrate" as a role that may create and alter tables`,
	"25006": "connect to the primary server",
	"53100": "free some disk space on the server",
	"53300": connectionLimitFix,
	"26000": namedStatementsFix,
	"42P05": namedStatementsFix,
}

const (
	connectionLimitFix = "raise max_connections or the CONNECTION LIMIT of the role or database, or use PgBouncer"
	namedStatementsFix = "behind PgBouncer, add default_query_exec_mode=cache_describe to the pool's URL"
)

// wrapError adds the database's address to err, without credentials. It also suggests a
// fix if one is known.
func (d *database) wrapError(err error) error {
	if err == nil {
		return nil
	}
	headline, fix := diagnose(err)
	if d.standbyMissing.Load() {
		headline, fix = "PostgreSQL waits for a missing synchronous standby", "start the standby, or correct synchronous_standby_names"
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && fixBySQLState[e.Code] != "" {
		err = fmt.Errorf("%w: %s", err, fixBySQLState[e.Code])
	} else if !ok && errors.As(err, new(*pgconn.ConnectError)) && !errors.Is(err, pgclient.ErrStandby) {
		err = fmt.Errorf("%w: check that PostgreSQL is running, and the URL's host, port and sslmode", err)
	}
	if errors.Is(err, context.DeadlineExceeded) || pgconn.Timeout(err) {
		err = fmt.Errorf("the database did not answer in time: %w", err)
	}
	c := d.pool.Config().ConnConfig
	err = fmt.Errorf("journal %s/%s: %w", d.primary.Address(&c.Config), c.Database, pgclient.OneLine(&c.Config, err))
	return diagnosis.Explain(err, headline, fix)
}

// headlineBySQLState maps SQLSTATE codes to the problem headline that a running service reports.
var headlineBySQLState = map[string]string{
	"28000": diagnosis.LoginRefused,
	"28P01": diagnosis.LoginRefused,
	"3D000": "The PostgreSQL database does not exist",
	"42501": "PostgreSQL denies access to the journal",
	"53100": "PostgreSQL's disk is full",
	"53300": "PostgreSQL has no free connection",
}

// diagnose returns a summary of err and a suggested fix, for diagnosis.Explain.
func diagnose(err error) (headline, fix string) {
	var code string
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		code = e.Code
	}
	switch {
	case pgclient.IsReadOnly(err), errors.Is(err, pgclient.ErrStandby):
		return "PostgreSQL is read-only", "after a failover, point the database's address at the new primary. Otherwise check default_transaction_read_only and the disk"
	case headlineBySQLState[code] != "":
		return headlineBySQLState[code], fixBySQLState[code]
	case errors.Is(err, errUnconfirmed):
		return "PostgreSQL's standby does not confirm commits", "check the synchronous standby"
	case isLockTimeout(err):
		return "A lock in PostgreSQL blocks the journal", "find the transaction that locks a table of the schema longshore, and end it"
	case errors.Is(err, context.DeadlineExceeded), pgconn.Timeout(err):
		return "PostgreSQL does not answer", "check whether the server is frozen or overloaded, and check the network"
	case isUnavailable(err):
		return "PostgreSQL is unreachable", "check that PostgreSQL is running, and that this replica can reach it"
	default:
		return "PostgreSQL refuses the journal's queries", fixBySQLState[code]
	}
}

// isUnavailable reports whether err is a failure of the server or the connection, as opposed to a
// refusal of the transaction's contents.
func isUnavailable(err error) bool {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		// Connection errors, exhausted resources, shutdowns and system errors, or a failover.
		class := e.Code[:min(2, len(e.Code))]
		return class == "08" || class == "53" || class == "58" || strings.HasPrefix(e.Code, "57P") || pgclient.IsReadOnly(err) ||
			errors.As(err, new(*pgconn.ConnectError))
	}
	return errors.As(err, new(net.Error)) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) ||
		errors.Is(err, context.Canceled) || errors.Is(err, pgconn.ErrConnClosed) || errors.As(err, new(*pgconn.ConnectError)) ||
		errors.Is(err, errUnconfirmed)
}

// hasSQLState reports whether err is an error of the server with one of the codes.
func hasSQLState(err error, codes ...string) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && slices.Contains(codes, e.Code)
}

// isDeallocated reports whether err says that a prepared statement is missing.
func isDeallocated(err error) bool { return hasSQLState(err, "26000") }

// isConflict reports whether err is a serialization failure or a deadlock.
func isConflict(err error) bool { return hasSQLState(err, "40001", "40P01") }

// isTooManyConnections reports whether err means that the server, the database or the role has reached its
// connection limit.
func isTooManyConnections(err error) bool { return hasSQLState(err, "53300") }

// isLockTimeout reports whether a statement has stopped waiting for a lock.
func isLockTimeout(err error) bool { return hasSQLState(err, "55P03") }
