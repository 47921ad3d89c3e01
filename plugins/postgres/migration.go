// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"embed"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
)

// defaultSchema is the placeholder for the endpoint's schema in the SQL files, and in all queries and messages.
const defaultSchema = "longshore_queue"

const schemaNameFix = "use a schema of its own, such as staging_queue, with up to 63 lower-case letters, digits and underscores"

var (
	// plainName matches the names that are safe in SQL and in its strings, without quotes.
	plainName    = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)
	otherSchemas = regexp.MustCompile(`^(pg_.*|information_schema|public|longshore)$`)
)

// schemaFiles has a directory for each version, whose files upgrade the version before it.
// A later version of a function replaces the earlier one.
// Databases never run a version again, so any change to a released one needs a new directory.
//
//go:embed schema
var schemaFiles embed.FS

// grantsBlock is the part of migrationScript that follows an upgrade. It uses that script's variables.
//
//go:embed schema/grants.sql
var grantsBlock string

// oldestCompatible gives, for each version of the database schema, the oldest schema version that a plugin
// may have been built for and still work with it.
var oldestCompatible = []int{1, 1, 1, 1, 1}

// migrationScript is a single statement, so it is atomic with any tool. The annotations keep goose
// from splitting it. The advisory lock's number spells "longqueu". The format arguments are the latest
// version, the steps and grantsBlock.
const migrationScript = `-- Creates the schema longshore_queue, or upgrades it to version %[1]d. It is safe to repeat.
-- +goose Up
-- +goose StatementBegin
DO $migration$ DECLARE
	actual integer := 0;
	caller_path text := current_setting('search_path');
	old_functions oid[];
BEGIN
PERFORM pg_advisory_xact_lock(7813585259844330869);
IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'longshore_queue') THEN
	CREATE SCHEMA longshore_queue;
ELSIF EXISTS (SELECT FROM pg_tables WHERE schemaname = 'longshore_queue' AND tablename = 'migrations') THEN
	SELECT max(version) INTO actual FROM longshore_queue.migrations;
END IF;
IF actual IS NULL THEN
	RAISE EXCEPTION '` + emptyMigrations + `';
END IF;
PERFORM set_config('search_path', 'longshore_queue, pg_temp', true);
old_functions := ARRAY(SELECT oid FROM pg_proc WHERE pronamespace = 'longshore_queue'::regnamespace);
%[2]s
IF actual > 0 AND actual < %[1]d THEN
%[3]s
END IF;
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

const emptyMigrations = "the table longshore_queue.migrations is empty, as after pg_dump --schema-only: " +
	"copy its rows from the original database, or drop the schema longshore_queue so that it is created again"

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
	return fmt.Sprintf(migrationScript, len(oldestCompatible), steps.String(), grantsBlock)
}

// MigrationSQLFor is like [MigrationSQL], for a schema other than the default.
func MigrationSQLFor(schema string) (string, error) {
	if !isSchemaName(schema) {
		return "", fmt.Errorf("invalid schema name %q: %s", schema, schemaNameFix)
	}
	return strings.ReplaceAll(MigrationSQL(), defaultSchema, schema), nil
}

func isSchemaName(name string) bool {
	return plainName.MatchString(name) && !otherSchemas.MatchString(name)
}
