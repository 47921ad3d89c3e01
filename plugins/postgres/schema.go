// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// The first version of the schema with each feature. The plugin works with all versions, so that it
// can be upgraded before the schema.
const (
	versionWithPoll          = 2
	versionWithOrderedRefund = 3
	versionWithErrors        = 4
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
// such as doctor, therefore changes nothing.
type schema struct {
	db         *database
	log        *slog.Logger
	version    atomic.Int64 // the schema's version; 0 if the schema does not exist yet
	mayMigrate atomic.Bool
}

// checkSchema inspects the schema. It fails if the schema is unusable, or is missing and cannot be created.
func checkSchema(ctx context.Context, db *database, skipMigration bool, log *slog.Logger) (*schema, error) {
	var exists, mayMigrate, isReserved bool
	if err := db.call(ctx, inspectQuery, nil, &exists, &mayMigrate, &isReserved); err != nil {
		return nil, err
	}
	s := &schema{db: db, log: log}
	s.mayMigrate.Store(mayMigrate && !skipMigration)
	switch {
	case isReserved:
		return nil, invalid("schema", "is a keyword of SQL", schemaNameFix)
	case exists:
		return s, s.readVersion(ctx)
	case !s.mayMigrate.Load():
		return nil, &core.Fault{Code: core.FaultNotFound, Message: "the database has no schema " + db.schema + ": " + s.migrateFix()}
	}
	return s, nil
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
	if err := s.checkUpgrade(); err != nil {
		s.log.Warn(err.Error())
	}
	return nil
}

func latestVersion() int64 { return int64(len(oldestCompatible)) }

func (s *schema) exists() bool { return s.version.Load() > 0 }

func (s *schema) hasPoll() bool { return s.version.Load() >= versionWithPoll }

func (s *schema) storesErrors() bool { return s.version.Load() >= versionWithErrors }

func (s *schema) describe(version int64) string {
	return fmt.Sprintf("the schema %s has version %d, but this plugin has version %d", s.db.schema, version, latestVersion())
}

func (s *schema) migrateFix() string {
	command := strings.TrimSuffix("longshore-transport-postgres --migrations "+s.db.schema, " "+defaultSchema)
	return fmt.Sprintf("run the SQL from %q as a role that may create it", command)
}

// checkUpgrade returns a *pluginapi.Finding if the schema is old, and the plugin will not migrate it.
func (s *schema) checkUpgrade() error {
	version := s.version.Load()
	if version >= latestVersion() || s.mayMigrate.Load() {
		return nil
	}
	message := s.describe(version)
	if version < versionWithOrderedRefund {
		message += "; before version 3, messages that a replica returns unstarted can run out of order"
	}
	if version < versionWithErrors {
		message += "; before version 4, a retry does not keep its last error"
	}
	return &pluginapi.Finding{Warning: true, Message: message, Fix: s.migrateFix()}
}

// ensure migrates the schema unless it is current. Concurrent calls wait for each other in the
// database. If the server refuses an upgrade, the old version stays in use.
func (s *schema) ensure(ctx context.Context) error {
	if s.version.Load() >= latestVersion() || !s.mayMigrate.Load() {
		return nil
	}
	script := "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;\n"
	if s.exists() {
		script += "SET LOCAL lock_timeout = '" + lockTimeout + "';\n"
	}
	var refused bool
	err := s.db.use(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.PgConn().Exec(ctx, script+s.db.inSchema(MigrationSQL())).ReadAll()
		refused = errors.As(err, new(*pgconn.PgError)) && !conn.IsClosed()
		return err
	})
	switch {
	case refused && s.exists():
		s.mayMigrate.Store(false)
		s.log.Warn("could not upgrade the schema, so its old version stays in use", "schema", s.db.schema, "error", err, "fix", s.migrateFix())
	case err != nil:
		return fmt.Errorf("migrate the schema %s: %w", s.db.schema, err)
	case s.version.Swap(latestVersion()) < latestVersion():
		s.log.Info("migrated the schema "+s.db.schema, "version", latestVersion())
	}
	return nil
}
