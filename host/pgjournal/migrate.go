// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// ErrNeedsMigration means that [Open] with [WithoutMigration] found the schema missing or too old.
// A feature that needs a later version, such as a shared rate limit, also returns it.
var ErrNeedsMigration = errors.New("the schema needs a migration")

const emptyMigrations = "the table longshore.migrations is empty, as after pg_dump --schema-only: " +
	"copy its rows from the original database, or drop the schema longshore so that it is created again"

// minServerVersion is PostgreSQL 14, in the form of server_version_num.
const minServerVersion = 140000

var (
	//go:embed schema/1_replicas.sql
	replicasSchema string
	//go:embed schema/1_messages.sql
	messagesSchema string
	//go:embed schema/2_edits.sql
	editsSchema string
	//go:embed schema/3_primary_key.sql
	primaryKeySchema string
	//go:embed schema/4_locks.sql
	locksSchema string
	//go:embed schema/4_outbox_position.sql
	outboxPositionSchema string
	//go:embed schema/4_scheduled.sql
	scheduledSchema string
	//go:embed schema/5_sources.sql
	sourcesSchema string
	//go:embed schema/6_rate_limits.sql
	rateLimitsSchema string
	//go:embed schema/7_grants.sql
	grantsSchema string
	//go:embed schema/8_waits.sql
	waitsSchema string
)

// migration is one step of the schema. Released steps never change: append a new one.
type migration struct {
	script string
	// oldestCompatible is the lowest schema version that a program can be built for and
	// still work after this step. It must not exceed the previous release's version, so
	// that rolling deploys and rollbacks work.
	oldestCompatible int
}

// migrations[n] upgrades version n to n+1.
var migrations = []migration{
	{replicasSchema + messagesSchema, 1}, {editsSchema, 1}, {primaryKeySchema, 1},
	{locksSchema + outboxPositionSchema + scheduledSchema, 1}, {sourcesSchema, 1}, {rateLimitsSchema, 1}, {grantsSchema, 1},
	{waitsSchema, 1},
}

// minSchema is the oldest schema that this program works with. It can do without the later steps,
// unless a message is scheduled by name or a rate limit is shared.
const minSchema = 2

// Migrate creates or updates the schema "longshore", which all services in the database share,
// and returns its versions before and after. It is safe to run at any time, also from several
// processes at once.
func Migrate(ctx context.Context, pool *pgxpool.Pool) (from, to int, err error) {
	db, err := connect(ctx, pool, "")
	if err != nil {
		return 0, 0, err
	}
	defer db.close()
	if err = db.checkServer(ctx); err == nil {
		from, err = db.migrate(ctx)
	}
	return from, max(from, len(migrations)), db.wrapError(err)
}

// prepare checks that the journal can work, after migrating if that is allowed and needed.
func (d *database) prepare(ctx context.Context, migrate bool) error {
	if err := d.checkServer(ctx); err != nil {
		return err
	}
	version, err := schemaVersion(ctx, d.pool)
	switch {
	case err != nil || version >= len(migrations):
	case migrate:
		_, err = d.migrate(ctx)
		// The migration can fail if another role owns the tables or has locked them. Go on: Check reports the missing steps.
		if version >= minSchema && (isDenied(err) || isLockTimeout(err)) {
			err = nil
		}
	case version < minSchema:
		err = fmt.Errorf(`%w: it has version %d, and this program needs %d: run "longshore journal migrate"`, ErrNeedsMigration, version, minSchema)
	}
	if err != nil {
		return err
	}
	if err := d.checkPrivileges(ctx); err != nil {
		return err
	}
	return d.findWaits(ctx)
}

func (d *database) checkServer(ctx context.Context) error {
	var (
		version int
		now     time.Time
	)
	if err := d.pool.ping(ctx); err != nil { // connect first, so that the time to connect does not distort the clock comparison
		return err
	}
	sent := time.Now()
	err := d.pool.QueryRow(ctx, "SELECT current_setting('server_version_num')::int, clock_timestamp()").Scan(&version, &now)
	if err != nil {
		return err
	}
	d.updateSkew(now, sent)
	return checkSupported(version)
}

func checkSupported(version int) error {
	if version < minServerVersion {
		return fmt.Errorf("PostgreSQL %d is not supported: use version %d or later", version/10000, minServerVersion/10000)
	}
	return nil
}

// checkPrivileges reports a missing table privilege at startup, instead of when the
// first message fails.
func (d *database) checkPrivileges(ctx context.Context) error {
	var privilege, table, role string
	err := d.pool.QueryRow(ctx, `
		SELECT p, relname, current_user FROM pg_class c, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE']) p
		WHERE relnamespace = 'longshore'::regnamespace AND relkind = 'r' AND NOT has_table_privilege(c.oid, p) LIMIT 1`).Scan(&privilege, &table, &role)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("role %s lacks the %s privilege on longshore.%s: run GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA longshore TO %s",
		role, privilege, table, pgx.Identifier{role}.Sanitize())
}

type rowQuerier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// schemaVersion returns the version of the database's schema, or 0 if it has none. It
// returns an error if the schema is too new for this program.
func schemaVersion(ctx context.Context, q rowQuerier) (version int, err error) {
	var exists bool
	err = q.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'longshore' AND tablename = 'migrations')").Scan(&exists)
	if err != nil || !exists {
		return 0, err
	}
	var oldest int
	err = q.QueryRow(ctx, "SELECT coalesce(max(version), 0), coalesce(max(oldest), 0) FROM longshore.migrations").Scan(&version, &oldest)
	switch {
	case err != nil:
	case version == 0:
		err = errors.New(emptyMigrations)
	case oldest > len(migrations):
		err = fmt.Errorf("the schema has version %d, which is too new for this program's %d: upgrade longshore", version, len(migrations))
	}
	return version, err
}

// migrate applies the missing steps in one transaction, and returns the version that it found.
func (d *database) migrate(ctx context.Context) (from int, err error) {
	err = d.pool.runTx(ctx, func(tx pgx.Tx) error {
		// The timeout frees the lock if this process stalls.
		if _, err := tx.Exec(ctx, fmt.Sprintf("SET LOCAL idle_in_transaction_session_timeout = '10s'; SELECT pg_advisory_xact_lock(%d, 0)", lockMigration)); err != nil {
			return err
		}
		if from, err = schemaVersion(ctx, tx); err != nil {
			return err
		}
		for version := from; version < len(migrations); version++ {
			if _, err := tx.Exec(ctx, stepSQL(version+1)); err != nil {
				return fmt.Errorf("migrate to version %d: %w", version+1, err)
			}
		}
		return nil
	})
	return from, err
}

// hasTable reports whether the schema has a table, which a migration can add at any time. It caches a
// positive result in the given flag.
func (d *database) hasTable(ctx context.Context, name string, seen *atomic.Bool) (exists bool, err error) {
	if seen.Load() {
		return true, nil
	}
	err = d.pool.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'longshore' AND tablename = $1)", name).Scan(&exists)
	seen.Store(exists)
	return exists, err
}
