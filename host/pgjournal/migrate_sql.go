// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"fmt"
	"strings"
)

// stepSQL returns the statements that upgrade the schema to a version from the one before it.
func stepSQL(version int) string {
	m := migrations[version-1]
	return fmt.Sprintf("%s\nINSERT INTO longshore.migrations (version, oldest) VALUES (%d, %d);\n", m.script, version, m.oldestCompatible)
}

// printedMigration is a single statement, so it is atomic whether or not a tool begins a
// transaction or stops at an error. The annotations keep goose from splitting it. Its arguments
// are the two versions, the lock and the steps.
const printedMigration = `-- Migrates the schema "longshore" from version %[1]d to %[2]d.
-- +goose Up
-- +goose StatementBegin
DO $migration$ DECLARE
	actual integer := 0;
BEGIN
PERFORM pg_advisory_xact_lock(%[3]d, 0);
IF EXISTS (SELECT FROM pg_tables WHERE schemaname = 'longshore' AND tablename = 'migrations') THEN
	SELECT max(version) INTO actual FROM longshore.migrations;
END IF;
IF actual IS NULL THEN
	RAISE EXCEPTION '` + emptyMigrations + `';
END IF;
IF actual <> %[1]d THEN
	RAISE EXCEPTION 'the schema longshore has version %%, but this script needs %[1]d: print another with "longshore journal migrate --sql --from %%"', actual, actual;
END IF;
%[4]s
END $migration$;
-- +goose StatementEnd
`

// SchemaVersion returns the latest version of the schema. It needs no open journal.
func (sharedStore) SchemaVersion() int { return len(migrations) }

// MigrationSQL returns a script that migrates the schema between two versions, where 0 is a database
// without the schema. It needs no open journal.
func (sharedStore) MigrationSQL(from, to int) (string, error) {
	latest := len(migrations)
	switch {
	case from < 0 || from > latest:
		return "", fmt.Errorf("cannot migrate from version %d: use 0 for a new database, or a version up to %d, the latest that this longshore knows", from, latest)
	case to < 1 || to > latest:
		return "", fmt.Errorf("cannot migrate to version %d: use a version from 1 to %d, the latest that this longshore knows", to, latest)
	case to < from:
		return "", fmt.Errorf("cannot migrate from version %d back to %d: keep the newer schema, which also works with the previous release", from, to)
	}
	var steps strings.Builder
	for version := from + 1; version <= to; version++ {
		fmt.Fprintf(&steps, "\n-- Version %d\nEXECUTE $step$\n%s$step$;\n", version, stepSQL(version))
	}
	return fmt.Sprintf(printedMigration, from, to, lockMigration, steps.String()), nil
}
