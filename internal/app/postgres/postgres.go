// SPDX-License-Identifier: Apache-2.0

// Package postgres connects to the PostgreSQL journal of a service. Its errors contain no
// part of the password.
package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/client/pgclient"
	"github.com/longshore-go/longshore/internal/journal/operator"
)

// openTimeout limits the wait for a server that accepts connections but does not answer. It is longer than
// the minute for which a migration waits for its locks.
const openTimeout = 2 * time.Minute

// poolCloseTimeout limits the wait for a connection that is never released, or whose server is frozen.
const poolCloseTimeout = 500 * time.Millisecond

// Journal is a PostgreSQL journal that owns its connection pool.
type Journal struct {
	*pgjournal.Journal
	pool *appPool
}

// Open opens the journal that c configures. It changes the schema only if c.Migrate is set.
func Open(ctx context.Context, c storage.Config) (*Journal, error) {
	primary := new(pgclient.PrimaryFinder)
	template, err := newJournalTemplate(ctx, c.Postgres, primary)
	if err != nil {
		return nil, err
	}
	defer template.Close()
	pool, err := newPool(ctx, c.Postgres, primary)
	if err != nil {
		return nil, err
	}
	var opts []pgjournal.Option
	if !c.Migrate {
		opts = append(opts, pgjournal.WithoutMigration())
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	j, err := pgjournal.Open(ctx, template, c.Service, opts...)
	if err != nil {
		pool.Close()
		return nil, pgclient.HidePassword(c.Postgres, err)
	}
	return &Journal{j, pool}, nil
}

// Pool returns the pool for the application's queries. The journal has connections of its own.
func (j *Journal) Pool() *pgxpool.Pool { return j.pool.Pool }

// Close closes the journal and its pool.
func (j *Journal) Close() error {
	poolClosed, cancel := context.WithTimeout(context.Background(), poolCloseTimeout)
	go func() {
		defer cancel()
		j.pool.Close()
	}()
	err := j.Journal.Close(context.Background()) // Close has its own timeout
	<-poolClosed.Done()
	return err
}

// Services lists the services in the database, as in [operator.Replicated]. It ignores c.Service, and never migrates.
func Services(ctx context.Context, c storage.Config) (names, others []string, err error) {
	j, err := Open(ctx, storage.Config{Postgres: c.Postgres, Service: "any"}) // opening checks the server, schema and role; the service name is arbitrary
	if errors.Is(err, pgjournal.ErrNeedsMigration) {
		return nil, nil, fmt.Errorf("%w, or start the service", err)
	}
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	names, others, err = operator.Of(j.Admin()).Replicated.Services(ctx)
	return names, others, errors.Join(err, j.Close())
}

// Migrate updates the schema, and returns its versions before and after.
func Migrate(ctx context.Context, c storage.Config) (from, to int, err error) {
	pool, err := newJournalTemplate(ctx, c.Postgres, new(pgclient.PrimaryFinder))
	if err != nil {
		return 0, 0, err
	}
	defer pool.Close()
	from, to, err = pgjournal.Migrate(ctx, pool)
	return from, to, pgclient.HidePassword(c.Postgres, err)
}

// Schema describes the journal's schema without a database. Package pgjournal implements it.
type Schema interface {
	SchemaVersion() int
	MigrationSQL(from, to int) (string, error)
}

// KnownSchema returns the journal schema that this program was built with.
func KnownSchema() Schema { return (*pgjournal.Journal)(nil).Shared().(Schema) }

// CheckMigration checks, without changing anything, that the role may create and alter the journal's tables.
func CheckMigration(ctx context.Context, c storage.Config) error {
	pool, err := newPool(ctx, c.Postgres, new(pgclient.PrimaryFinder))
	if err != nil {
		return err
	}
	defer pool.Close()
	const query = `SELECT
		coalesce(has_schema_privilege(to_regnamespace('longshore')::oid, 'CREATE'), has_database_privilege(current_database(), 'CREATE')),
		NOT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'longshore' AND NOT pg_has_role(tableowner, 'USAGE'))`
	var mayCreate, ownsTables bool
	if err := pool.QueryRow(ctx, query).Scan(&mayCreate, &ownsTables); err != nil {
		return fmt.Errorf("check the role's privileges: %w", err)
	}
	if !ownsTables {
		return errors.New(`the schema needs a migration, and another role owns its tables: run "longshore journal migrate" as that role`)
	}
	if !mayCreate {
		return errors.New(`the schema needs a migration, and this role lacks the CREATE privilege: run "longshore journal migrate" as a role that has it`)
	}
	return nil
}
