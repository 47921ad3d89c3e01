// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
)

// inspectQuery returns whether the schema has a migrations table, whether the role may migrate it,
// and whether its name is a reserved word.
const inspectQuery = `SELECT tableowner IS NOT NULL,
	pg_has_role(coalesce(tableowner, current_user), 'USAGE') AND coalesce(
		(SELECT has_schema_privilege(oid, 'CREATE') FROM pg_namespace WHERE nspname = 'longshore_queue'),
		has_database_privilege(current_database(), 'CREATE')),
	quote_ident('longshore_queue') <> 'longshore_queue'
FROM (SELECT (SELECT tableowner FROM pg_tables WHERE schemaname = 'longshore_queue' AND tablename = 'migrations')) migrations`

// schema migrates the database at the first subscription or publish. A tool that only connects,
// such as doctor or find, therefore changes nothing. No other query runs until the schema is current.
type schema struct {
	db      *database
	log     *slog.Logger
	version atomic.Int64 // the schema's version; 0 if the schema does not exist yet
}

// checkSchema inspects the schema. It fails if the schema is unusable, or needs a migration that the
// plugin may not run.
func checkSchema(ctx context.Context, db *database, skipMigration bool, log *slog.Logger) (*schema, error) {
	var exists, isPrivileged, isReserved bool
	if err := db.call(ctx, inspectQuery, nil, &exists, &isPrivileged, &isReserved); err != nil {
		return nil, err
	}
	if isReserved {
		return nil, invalid("schema", "is a keyword of SQL", schemaNameFix)
	}
	s := &schema{db: db, log: log}
	if exists {
		if err := s.readVersion(ctx); err != nil {
			return nil, err
		}
	}
	switch {
	case s.isCurrent(), isPrivileged && !skipMigration:
		return s, nil
	case exists:
		return nil, s.outdated()
	}
	return nil, &core.Fault{Code: core.FaultNotFound, Message: "the database has no schema " + db.schema + ": " + s.migrateFix()}
}

func (s *schema) readVersion(ctx context.Context) error {
	var version, oldest int64
	const query = "SELECT coalesce(max(version), 0), coalesce(max(oldest), 0) FROM longshore_queue.migrations"
	switch err := s.db.call(ctx, query, nil, &version, &oldest); {
	case err != nil:
		return err
	case version == 0:
		return &core.Fault{Code: core.FaultInvalid, Message: s.db.inSchema(emptyMigrations)}
	case oldest > latestVersion():
		return &core.Fault{Code: core.FaultUnsupported, Message: s.describe(version) + ": upgrade the plugin"}
	}
	s.version.Store(version)
	return nil
}

// refresh reads the version again unless it is current, because another program may have migrated the schema.
func (s *schema) refresh(ctx context.Context) error {
	if s.isCurrent() {
		return nil
	}
	var exists bool
	if err := s.db.call(ctx, "SELECT to_regclass('longshore_queue.migrations') IS NOT NULL", nil, &exists); err != nil || !exists {
		return err
	}
	return s.readVersion(ctx)
}

func latestVersion() int64 { return int64(len(oldestCompatible)) }

func (s *schema) exists() bool { return s.version.Load() > 0 }

// isCurrent is also true for a newer schema that works with this plugin.
func (s *schema) isCurrent() bool { return s.version.Load() >= latestVersion() }

func (s *schema) isOutdated() bool { return s.exists() && !s.isCurrent() }

// outdated returns the fault for a schema that needs a migration.
func (s *schema) outdated() error {
	return &core.Fault{Code: core.FaultUnsupported, Message: s.describe(s.version.Load()) + ": " + s.migrateFix()}
}

func (s *schema) describe(version int64) string {
	return fmt.Sprintf("the schema %s has version %d, but this plugin has version %d", s.db.schema, version, latestVersion())
}

func (s *schema) migrateFix() string {
	command := strings.TrimSuffix("longshore-transport-postgres --migrations "+s.db.schema, " "+defaultSchema)
	return fmt.Sprintf("run the SQL from %q as a role that may create it", command)
}

// ensure migrates the schema unless it is current. Concurrent calls wait for each other in the
// database. A lock timeout is a transient fault, so the host tries again.
func (s *schema) ensure(ctx context.Context) error {
	if s.isCurrent() {
		return nil
	}
	script := "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;\n"
	if s.exists() {
		script += "SET LOCAL lock_timeout = '" + lockTimeout + "';\n"
	}
	err := s.db.use(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.PgConn().Exec(ctx, script+s.db.inSchema(MigrationSQL())).ReadAll()
		return err
	})
	if err != nil {
		return fmt.Errorf("migrate the schema %s: %w", s.db.schema, err)
	}
	if s.version.Swap(latestVersion()) < latestVersion() {
		s.log.Info("migrated the schema "+s.db.schema, "version", latestVersion())
	}
	return nil
}
