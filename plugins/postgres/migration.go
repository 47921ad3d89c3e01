// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
)

// schemaFiles has a directory for each version, whose files upgrade the version before it.
// Databases never run a version again, so any change to a released one needs a new directory.
//
//go:embed schema
var schemaFiles embed.FS

// oldestCompatible has an element for each version of the schema: the oldest version whose plugin
// still works with it.
var oldestCompatible = []int{1}

// migrationScript is a single statement, so it is atomic with any tool. The annotations keep goose
// from splitting it. The lock's number spells "longqueu".
const migrationScript = `-- Creates the schema longshore_queue, or upgrades it to version %d. It is safe to repeat.
-- +goose Up
-- +goose StatementBegin
DO $migration$ DECLARE
	actual integer := 0;
	caller_path text := current_setting('search_path');
BEGIN
PERFORM pg_advisory_xact_lock(7813585259844330869);
IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'longshore_queue') THEN
	CREATE SCHEMA longshore_queue;
ELSIF EXISTS (SELECT FROM pg_tables WHERE schemaname = 'longshore_queue' AND tablename = 'migrations') THEN
	SELECT max(version) INTO actual FROM longshore_queue.migrations;
END IF;
PERFORM set_config('search_path', 'longshore_queue, pg_temp', true);
%s
PERFORM set_config('search_path', caller_path, true);
END $migration$;
-- +goose StatementEnd
`

const migrationStep = `
IF actual < %[1]d THEN EXECUTE $step$
%[3]s
INSERT INTO migrations (version, oldest) VALUES (%[1]d, %[2]d);
$step$; END IF;
`

const migrateFix = `run the SQL from "longshore-transport-postgres --migrations" as a role that may create it`

// MigrationSQL returns a script that creates the transport's schema, or upgrades any earlier version.
// It changes nothing if the schema is current.
func MigrationSQL() string {
	var steps strings.Builder
	for i, oldest := range oldestCompatible {
		names, _ := fs.Glob(schemaFiles, fmt.Sprintf("schema/%d/*.sql", i+1)) // embedded files cannot fail
		var files []string
		for _, name := range names {
			text, _ := schemaFiles.ReadFile(name)
			files = append(files, string(text))
		}
		fmt.Fprintf(&steps, migrationStep, i+1, oldest, strings.Join(files, "\n"))
	}
	return fmt.Sprintf(migrationScript, len(oldestCompatible), steps.String())
}

// schema migrates the database at the first subscription or publish. A tool that only connects,
// such as doctor, therefore changes nothing.
type schema struct {
	db      *database
	log     *slog.Logger
	current atomic.Bool
}

// checkSchema fails if the schema is neither usable nor can be migrated.
func checkSchema(ctx context.Context, db *database, skipMigration bool, log *slog.Logger) (*schema, error) {
	const inspect = `SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'longshore_queue' AND tablename = 'migrations'),
		coalesce((SELECT has_schema_privilege(oid, 'CREATE') FROM pg_namespace WHERE nspname = 'longshore_queue'),
			has_database_privilege(current_database(), 'CREATE'))`
	var exists, mayCreate bool
	if err := db.call(ctx, inspect, nil, &exists, &mayCreate); err != nil {
		return nil, err
	}
	var version, oldest int
	if exists {
		if err := db.call(ctx, "SELECT max(version), max(oldest) FROM longshore_queue.migrations", nil, &version, &oldest); err != nil {
			return nil, err
		}
	}
	latest := len(oldestCompatible)
	state := fmt.Sprintf("the schema longshore_queue has version %d, but this plugin has version %d", version, latest)
	if !exists {
		state = "the database has no schema longshore_queue"
	}
	switch {
	case oldest > latest:
		return nil, &core.Fault{Code: core.FaultUnsupported, Message: state + ": upgrade the plugin"}
	case version < latest && (skipMigration || !mayCreate):
		return nil, &core.Fault{Code: core.FaultNotFound, Message: state + ": " + migrateFix}
	}
	s := &schema{db: db, log: log}
	s.current.Store(version >= latest)
	return s, nil
}

// ensure migrates the schema unless it is current. Concurrent calls wait for each other in the database.
func (s *schema) ensure(ctx context.Context) error {
	if s.current.Load() {
		return nil
	}
	err := s.db.use(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.PgConn().Exec(ctx, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;\n"+MigrationSQL()).ReadAll()
		return err
	})
	if err != nil {
		return fmt.Errorf("migrate the schema longshore_queue: %w", err)
	}
	if !s.current.Swap(true) {
		s.log.Info("migrated the schema longshore_queue", "version", len(oldestCompatible))
	}
	return nil
}
