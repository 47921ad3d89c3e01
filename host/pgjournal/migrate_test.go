// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func wantRefusal(t *testing.T, pool *pgxpool.Pool, want string, opts ...Option) {
	t.Helper()
	if _, err := Open(t.Context(), pool, "shop", opts...); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
		t.Errorf("got %v, want %q and no password", err, want)
	}
}

func execute(t *testing.T, pool *pgxpool.Pool, sql string) {
	t.Helper()
	_, err := pool.Exec(t.Context(), sql)
	succeed(t, err)
}

func TestConcurrentMigrationsRunOnce(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	wantRefusal(t, pool, "longshore journal migrate", WithoutMigration())
	var seen calls
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			if from, to, err := Migrate(t.Context(), pool); err != nil || from != to {
				seen.add("%d %d %v", from, to, err)
			}
		})
	}
	wg.Wait()
	seen.await(t, fmt.Sprint(0, len(migrations), nil))
	open(t, pool, "shop", WithoutMigration())
}

func TestNewerSchemaIsUsedWhileItIsCompatible(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	open(t, pool, "shop")
	current := len(migrations)
	execute(t, pool, fmt.Sprintf(`ALTER TABLE longshore.outbox ADD priority int; INSERT INTO longshore.migrations VALUES (%d, %d)`, current+1, current))
	n := newNode(t, pool).start(nil)
	commit(t, n.journal, "events:x")
	n.awaitPublished("events", "x")
	execute(t, pool, fmt.Sprintf("INSERT INTO longshore.migrations VALUES (%d, %d)", current+2, current+1))
	wantRefusal(t, pool, "upgrade longshore")
}

// installSchema creates the schema as it was at an earlier version.
func installSchema(t *testing.T, pool *pgxpool.Pool, version int) {
	t.Helper()
	for i, m := range migrations[:version] {
		execute(t, pool, m.script)
		execute(t, pool, fmt.Sprintf("INSERT INTO longshore.migrations VALUES (%d, %d)", i+1, m.oldestCompatible))
	}
}

// PostgreSQL refuses to update or delete rows of a table that is in a publication but has no primary key.
func TestEveryTableHasAPrimaryKey(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	open(t, pool, "shop")
	var without []string
	succeed(t, pool.QueryRow(t.Context(), `SELECT ARRAY(SELECT relname::text FROM pg_class c WHERE relnamespace = 'longshore'::regnamespace
		AND relkind IN ('r', 'p') AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary))`).Scan(&without))
	if len(without) > 0 {
		t.Errorf("the tables %q have no primary key", without)
	}
}

func TestPublishedJournalMigratesAndDeletesLettersThatHoldKeys(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	installSchema(t, pool, 2)
	execute(t, pool, "CREATE PUBLICATION p FOR ALL TABLES")
	j := open(t, pool, "shop")
	admin := j.Admin()
	holding := func(letter, key string) localretry.DeadLetter {
		return localretry.DeadLetter{HoldKey: key, Letter: dlq.Letter{Key: letter, Endpoint: "bus", Subscription: "orders", Time: time.Now()}}
	}
	// One letter holds two keys, two letters hold one key, and one write is repeated.
	batch := localretry.Batch{DeadLetters: []localretry.DeadLetter{holding("1", "a"), holding("1", "b"), holding("2", "b"), holding("2", "b")}}
	succeed(t, j.WriteLocal(ctx, batch), j.WriteLocal(ctx, batch))
	held := make(map[string]int)
	count := func(key string, n int) { held[key] = n }
	succeed(t, j.HeldKeys(ctx, "bus", "orders", count))
	if want := map[string]int{"a": 1, "b": 2}; !maps.Equal(held, want) {
		t.Errorf("got the held keys %v, want %v", held, want)
	}
	clear(held)
	deleted, err := admin.DeleteDeadLetters(ctx, journal.DeadLetterFilter{})
	succeed(t, err, j.HeldKeys(ctx, "bus", "orders", count))
	if deleted != 2 || len(held) > 0 {
		t.Errorf("deleted %d letters and left the keys %v, want 2 and none", deleted, held)
	}
}

func TestBlockedMigrationLetsReplicasWriteAndTriesAgain(t *testing.T) {
	t.Parallel()
	// Each of these versions is followed by a step that locks the table.
	for version, table := range map[int]string{1: "letters", 2: "holds", 3: "queues", 7: "entries"} {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			ctx, pool := t.Context(), poolOfSize(t, 4)
			installSchema(t, pool, version)
			backup := must(pool.Begin(ctx))
			defer backup.Rollback(ctx)
			must(backup.Exec(ctx, "SELECT FROM longshore."+table))
			opened := make(chan error, 1)
			go func() {
				j, err := Open(ctx, pool, "shop")
				if err == nil {
					err = j.Close(ctx)
				}
				opened <- err
			}()
			attempts := make(map[string]bool)
			waittest.Until(t, "the migration has begun a second transaction", func() bool {
				const query = `SELECT virtualtransaction FROM pg_locks WHERE locktype = 'advisory' AND classid = $1
					AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`
				var id string
				if pool.QueryRow(ctx, query, lockMigration).Scan(&id) == nil {
					attempts[id] = true
				}
				return len(attempts) > 1
			})
			execute(t, pool, "DELETE FROM longshore."+table)
			succeed(t, backup.Rollback(ctx), waittest.Receive(t, opened))
			equal(t, must(schemaVersion(ctx, pool)), len(migrations))
		})
	}
}

func TestBlockedMigrationBacksOffAndFailsAfterAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var seconds []float64
		err := retryWhileLocked(t.Context(), func() error {
			seconds = append(seconds, time.Since(began).Seconds())
			return &pgconn.PgError{Code: "55P03"}
		})
		equal(t, seconds, []float64{0, 1, 3, 7, 15, 25, 35, 45, 55, 60})
		if !isLockTimeout(err) || !strings.Contains(err.Error(), "pg_stat_activity") {
			t.Errorf("got %v, want the lock timeout and its fix", err)
		}
	})
}

func TestServiceThatMayNotMigrateRefusesAnOldSchema(t *testing.T) {
	t.Parallel()
	url := server.Database(t)
	owner := postgres.Pool(t, url)
	installSchema(t, owner, len(migrations)-1)
	execute(t, owner, `DROP ROLE IF EXISTS writer; CREATE ROLE writer LOGIN PASSWORD 'x'; GRANT USAGE ON SCHEMA longshore TO writer;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA longshore TO writer`)
	t.Cleanup(func() { owner.Exec(context.Background(), "DROP OWNED BY writer") })
	writer := postgres.Pool(t, strings.Replace(url, "postgres@", "writer:x@", 1))
	wantRefusal(t, writer, `run "longshore journal migrate"`)
	wantRefusal(t, owner, `run "longshore journal migrate"`, WithoutMigration())

	_, _, err := Migrate(t.Context(), owner)
	succeed(t, err)
	open(t, writer, "shop")
}

func TestMigrationGivesNewFunctionsTheGrantsOfTheirSiblings(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	execute(t, pool, "ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC")
	installSchema(t, pool, 1)
	execute(t, pool, "DROP ROLE IF EXISTS caller; CREATE ROLE caller; GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA longshore TO caller")
	t.Cleanup(func() { pool.Exec(context.Background(), "DROP OWNED BY caller") })
	_, _, err := Migrate(ctx, pool)
	succeed(t, err)

	// Trigger functions are excluded, because a trigger needs no EXECUTE privilege to run.
	var denied, public []string
	succeed(t, pool.QueryRow(ctx, `SELECT
			array_agg(proname::text) FILTER (WHERE NOT has_function_privilege('caller', oid, 'EXECUTE')),
			array_agg(proname::text) FILTER (WHERE has_function_privilege('public', oid, 'EXECUTE'))
		FROM pg_proc WHERE pronamespace = 'longshore'::regnamespace AND prorettype <> 'trigger'::regtype`).Scan(&denied, &public))
	if len(denied) > 0 || len(public) > 0 {
		t.Errorf("the service cannot call %q, and everybody can call %q", denied, public)
	}
}

func TestCopyStoresItsHistoryOutsideItsBody(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	plain := host.Copy{To: core.Destination{Endpoint: "a", Name: "orders"}, Message: core.Message{Payload: []byte("x")}}
	failed := plain
	failed.History = []dlq.Attempt{{Number: 1, Time: time.Now(), Error: "timeout"}}
	_, err := open(t, pool, "shop").Write(t.Context(), host.JournalBatch{Add: []host.JournalEntry{{Copy: failed, Due: time.Now()}}})
	succeed(t, err)
	var body []byte
	succeed(t, pool.QueryRow(t.Context(), "SELECT body FROM longshore.entries").Scan(&body))
	if want := stored.AppendCopy(nil, &plain); !bytes.Equal(body, want) {
		t.Errorf("got the body %q, want %q", body, want)
	}
}

func TestStartupNamesWhatIsWrong(t *testing.T) {
	t.Parallel()
	url := server.Database(t)
	admin, as := postgres.Pool(t, url), func(user string) string { return strings.Replace(url, "postgres@", user+"@", 1) }
	execute(t, admin, "DROP ROLE IF EXISTS limited; CREATE ROLE limited LOGIN PASSWORD 'hunter2'")
	t.Cleanup(func() { admin.Exec(context.Background(), "DROP OWNED BY limited") })
	wantRefusal(t, postgres.Pool(t, fmt.Sprintf("postgres://u:hunter2@127.0.0.1:%d/db", freeport.Hold(t))), "check that PostgreSQL is running")
	wantRefusal(t, postgres.Pool(t, as("limited:hunter3")), "check the user name and password")
	wantRefusal(t, postgres.Pool(t, strings.Replace(as("limited:hunter2"), "/test", "/missing", 1)), "create the database")

	limited := postgres.Pool(t, as("limited:hunter2"))
	wantRefusal(t, limited, "permission denied for database")
	open(t, admin, "shop")
	wantRefusal(t, limited, "permission denied for schema longshore")
	execute(t, admin, "GRANT USAGE ON SCHEMA longshore TO limited; GRANT SELECT ON ALL TABLES IN SCHEMA longshore TO limited")
	wantRefusal(t, limited, "role limited lacks the")
	execute(t, admin, "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA longshore TO limited")
	n := newNode(t, limited).start(func(context.Context, *rawMessage) error { return errRefused }, host.Inbox(), host.MaxAttempts(2), host.StoreDeadLetters())
	n.broker.Deliver("orders", identified("1", "x"))
	commit(t, n.journal, "events:x")
	n.awaitPublished("events", "x")
	n.until("the documented grants are enough", func(h host.Health) bool { return h.Endpoints[0].Subscriptions[0].Counters.DeadLettered == 1 })

	if err := checkSupported(130009); err == nil || !strings.Contains(err.Error(), "PostgreSQL 13 is not supported") {
		t.Errorf("got %v for an old server", err)
	}
}

func TestServerWithoutTLSIsBlamedOnlyIfTLSIsRequired(t *testing.T) {
	t.Parallel()
	url := strings.Replace(server.Database(t), "postgres@", "nobody:hunter2@", 1)
	withMode := func(mode string) *pgxpool.Pool { return postgres.Pool(t, strings.Replace(url, "disable", mode, 1)) }
	_, err := Open(t.Context(), withMode("prefer"), "shop")
	if got := fmt.Sprint(err); !strings.Contains(got, "password authentication failed") || strings.Contains(got, "TLS") {
		t.Errorf("got %s, want only the wrong password", got)
	}
	wantRefusal(t, withMode("require"), "server refused TLS connection")
}

func TestSchemaWithoutItsRowsIsNamedWithTheFix(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	open(t, pool, "shop")
	execute(t, pool, "TRUNCATE longshore.migrations")
	const want = "longshore.migrations is empty, as after pg_dump --schema-only: copy its rows"
	wantRefusal(t, pool, want)
	if _, err := pool.Exec(t.Context(), must(sharedStore{}.MigrationSQL(0, 1))); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the printed migration returned %v, want %q", err, want)
	}
}

func TestDueTimesFollowTheDatabasesClock(t *testing.T) {
	var d database
	now := time.Now()
	d.updateSkew(now.Add(skewTolerance/2), now)
	if d.toDBNanos(now) != now.UnixNano() {
		t.Error("a small difference changed the time")
	}
	d.updateSkew(time.Now().Add(time.Hour), now)
	if ahead := time.Duration(d.toDBNanos(now) - now.UnixNano()); ahead.Round(time.Minute) != time.Hour || !d.fromDBNanos(d.toDBNanos(now)).Equal(now) {
		t.Errorf("got an offset of %v, want an hour that is undone on reading", ahead)
	}
}
