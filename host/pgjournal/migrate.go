// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

// ErrNeedsMigration means that [Open] with [WithoutMigration] found the schema missing or too old.
var ErrNeedsMigration = errors.New("the schema needs a migration")

const emptyMigrations = "the table longshore.migrations is empty, as after pg_dump --schema-only: " +
	"copy its rows from the original database, or drop the schema longshore so that it is created again"

// minServerVersion is PostgreSQL 14, in the form of server_version_num.
const minServerVersion = 140000

// migrationWait is how long a migration tries to get its locks.
const migrationWait = time.Minute

// beginMigration bounds each wait for a lock, because running replicas queue behind it. The idle timeout
// frees the locks if this process stalls.
const beginMigration = "SET LOCAL lock_timeout = '2s'; SET LOCAL idle_in_transaction_session_timeout = '10s'"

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

// migration is one step of the schema. A released step must always give the same schema: append a new one.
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

// Migrate creates or updates the schema "longshore", which all services in the database share,
// and returns its versions before and after. It is safe to run at any time, also from several
// processes at once. If another transaction holds a lock that it needs, it tries for a minute, and
// then fails without changing anything.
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
	default:
		err = fmt.Errorf(`%w: it has version %d, and this program needs %d: run "longshore journal migrate"`, ErrNeedsMigration, version, len(migrations))
	}
	if err != nil {
		return err
	}
	return d.checkPrivileges(ctx)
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

// migrate applies the missing steps, and returns the version that it found.
func (d *database) migrate(ctx context.Context) (from int, err error) {
	err = retryWhileLocked(ctx, func() error {
		from, err = d.tryMigration(ctx)
		return err
	})
	return from, err
}

// retryWhileLocked repeats a migration that another transaction blocks, for up to migrationWait. The pauses
// let the running replicas work.
func retryWhileLocked(ctx context.Context, migrate func() error) error {
	deadline := time.Now().Add(migrationWait)
	pauses := backoff.Sequence{First: time.Second, Limit: 10 * time.Second}
	for {
		err := migrate()
		if !isLockTimeout(err) && !isConflict(err) {
			return err
		}
		left := time.Until(deadline)
		if left <= 0 {
			return fmt.Errorf("gave up after a minute of waiting for a lock: %w: look in pg_stat_activity for the transaction that holds it", err)
		}
		if !backoff.Sleep(ctx, min(pauses.Next(), left)) {
			return fmt.Errorf("%w while waiting for a lock: %w", ctx.Err(), err)
		}
	}
}

// tryMigration applies the missing steps in one transaction, and returns the version that it found.
func (d *database) tryMigration(ctx context.Context) (from int, err error) {
	err = d.pool.runTx(ctx, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, fmt.Sprintf("%s; SELECT pg_advisory_xact_lock(%d, 0)", beginMigration, lockMigration)); err != nil {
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
