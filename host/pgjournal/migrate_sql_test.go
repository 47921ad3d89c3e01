// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func printed(from, to int) string { return must(sharedStore{}.MigrationSQL(from, to)) }

// dumpSchema returns the schema and the recorded versions.
func dumpSchema(t *testing.T, url string) string {
	t.Helper()
	schema, err := postgres.Client(t, "", "pg_dump", "--schema-only", url)
	succeed(t, err)
	versions, err := postgres.Client(t, "SELECT version, oldest FROM longshore.migrations ORDER BY 1", "psql", "-X", url)
	succeed(t, err)
	return regexp.MustCompile(`(?m)^\\(un)?restrict .*`).ReplaceAllString(schema, "") + versions // pg_dump's \restrict lines contain a random key
}

func TestPrintedMigrationGivesTheSameSchemaAsMigrating(t *testing.T) {
	t.Parallel()
	url := server.Database(t)
	pool := postgres.Pool(t, url)
	for to := 1; to <= len(migrations); to++ {
		if to < len(migrations) {
			installSchema(t, pool, to)
		} else {
			_, _, err := Migrate(t.Context(), pool)
			succeed(t, err)
		}
		want := dumpSchema(t, url)
		execute(t, pool, "DROP SCHEMA longshore CASCADE")
		for from := 0; from <= to; from++ {
			installSchema(t, pool, from)
			if out, err := postgres.Client(t, printed(from, to), "psql", "-X", "-v", "ON_ERROR_STOP=1", url); err != nil {
				t.Fatalf("from %d to %d: %v\n%s", from, to, err, out)
			}
			if diff := cmp.Diff(dumpSchema(t, url), want); diff != "" {
				t.Errorf("from %d to %d (-got +want):\n%s", from, to, diff)
			}
			execute(t, pool, "DROP SCHEMA longshore CASCADE")
		}
	}
}

func TestPrintedMigrationChangesNothingAtAnotherVersion(t *testing.T) {
	t.Parallel()
	url := server.Database(t)
	installSchema(t, postgres.Pool(t, url), 1)
	before := dumpSchema(t, url)
	for _, from := range []int{0, 2} {
		out, err := postgres.Client(t, printed(from, len(migrations)), "psql", "-X", url) // without ON_ERROR_STOP, psql continues after an error
		if want := fmt.Sprint("has version 1, but this script needs ", from); err != nil || !strings.Contains(out, want) {
			t.Errorf("got %q, %v, want %q", out, err, want)
		}
	}
	equal(t, dumpSchema(t, url), before)
}

func TestMigrationWaitsForAPrintedOne(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	tx := must(pool.Begin(ctx))
	defer tx.Rollback(ctx)
	succeed(t, errorOf(tx.Exec(ctx, printed(0, len(migrations)))))
	found := make(chan string, 1)
	go func() {
		from, _, err := Migrate(ctx, pool)
		found <- fmt.Sprint(from, err)
	}()
	waittest.Until(t, "the migration waits", func() (waits bool) {
		pool.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory')").Scan(&waits)
		return waits
	})
	succeed(t, tx.Commit(ctx))
	equal(t, waittest.Receive(t, found), fmt.Sprint(len(migrations), nil))
}

func TestStepsHaveNothingThatMigrationToolsInterpret(t *testing.T) {
	for i, m := range migrations {
		for _, text := range []string{"${", "+goose", "$step$", "$migration$"} { // ${ starts a Flyway placeholder
			if strings.Contains(m.script, text) {
				t.Errorf("step %d contains %s", i+1, text)
			}
		}
	}
}
