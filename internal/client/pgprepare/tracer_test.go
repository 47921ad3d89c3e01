// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgprepare

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/internal/testkit/leaktest"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

var server postgres.Shared

func TestMain(m *testing.M) { os.Exit(leaktest.Run(m, server.Close)) }

const (
	createTable = "CREATE TABLE t (n int PRIMARY KEY, s varchar(5))"
	insert      = "INSERT INTO t (n) VALUES ($1)"
)

type client struct {
	*pgx.Conn
	t *testing.T
}

func connect(t *testing.T, url string, tracer pgx.QueryTracer) client {
	t.Helper()
	config, err := pgx.ParseConfig(url + "&default_query_exec_mode=cache_describe")
	if err != nil {
		t.Fatal(err)
	}
	config.Tracer = tracer
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return client{conn, t}
}

// newTable connects with a Tracer, and creates the table t.
func newTable(t *testing.T, url string) client {
	c := connect(t, url, new(Tracer))
	c.run(createTable)
	return c
}

func (c client) try(sql string, args ...any) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), waittest.Timeout)
	defer cancel()
	_, err := c.Exec(ctx, sql, args...)
	return errors.Join(err, ctx.Err())
}

func (c client) run(sql string, args ...any) {
	c.t.Helper()
	if err := c.try(sql, args...); err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
}

func (c client) want(query string, want int) {
	c.t.Helper()
	var got int
	if err := c.QueryRow(c.t.Context(), query).Scan(&got); err != nil || got != want {
		c.t.Errorf("%s: got %d, %v, want %d", query, got, err, want)
	}
}

func (c client) wantPrepared(n int) {
	c.t.Helper()
	c.want("SELECT count(*) FROM pg_prepared_statements", n)
}

func TestWritesArePreparedAfterTheirTransaction(t *testing.T) {
	c := newTable(t, server.Database(t))
	c.run("BEGIN")
	c.run(insert, 1)
	var b pgx.Batch
	b.Queue("UPDATE t SET s = $1", "x")
	b.Queue("SELECT n FROM t WHERE s = $1", "x")
	if err := c.SendBatch(t.Context(), &b).Close(); err != nil {
		t.Fatal(err)
	}
	c.wantPrepared(0)
	c.run("COMMIT")
	c.wantPrepared(2)
	c.run(insert, 2)
	c.try(insert, 2) // the statement stays prepared after a duplicate key error
	c.want("SELECT sum(generic_plans + custom_plans)::int FROM pg_prepared_statements", 2)
}

func TestCacheCapacityLimitsThePreparedStatements(t *testing.T) {
	c := newTable(t, server.Database(t)+"&statement_cache_capacity=1")
	c.run(insert, 1)
	c.run("DELETE FROM t WHERE n = $1", 1)
	c.wantPrepared(1)
}

func TestNothingIsPreparedThroughPgBouncer(t *testing.T) {
	url := server.PgBouncer(t)
	first, second := newTable(t, url), connect(t, url, new(Tracer))
	for i := range 5 {
		first.run("BEGIN") // the open transaction forces PgBouncer to use two server connections
		first.run(insert, i)
		second.run(insert, -1-i)
		first.run("COMMIT")
		first.wantPrepared(0)
	}
}

// A pooler may report real backend PIDs. It is still detected, because the backend is older than the connection.
func TestProcessThatIsOlderThanTheConnectionIsNotDirect(t *testing.T) {
	c := connect(t, server.Database(t), nil)
	if isDirect(t.Context(), c.Conn, time.Now().Add(time.Minute)) {
		t.Error("the connection counts as direct")
	}
}

func TestNothingFailsThatWorksWithoutPreparing(t *testing.T) {
	for _, change := range []string{
		"ALTER TABLE t ALTER s TYPE varchar(50)",
		"ALTER TABLE t ALTER n TYPE bigint",
		"ALTER TABLE t ALTER n TYPE text",
		"ALTER TABLE t ADD extra int",
		"DROP TABLE t; " + createTable,
		"DEALLOCATE ALL",
		"deallocate all; SELECT",
		"DO $$ BEGIN EXECUTE 'DEALLOCATE ALL'; END $$",
		"DISCARD ALL",
	} {
		// failures reports which statements fail. It runs them once before the SQL in change, and three times after.
		failures := func(url string, tracer pgx.QueryTracer) (failed [4][4]bool) {
			c := connect(t, url, tracer)
			c.run("DROP TABLE IF EXISTS t; " + createTable)
			for round, n := range []int64{1, 2, 1 << 40, 1 << 41} {
				if round == 1 {
					c.run(change)
				}
				for i, sql := range []string{insert, "UPDATE t SET s = 'x' WHERE n = $1 RETURNING *", "SELECT * FROM t WHERE n = $1", "DELETE FROM t WHERE n = $1"} {
					failed[round][i] = c.try(sql, n) != nil
				}
			}
			return failed
		}
		url, err := server.URL()
		if err != nil {
			t.Fatal(err)
		}
		if got, want := failures(url, new(Tracer)), failures(url, nil); got != want {
			t.Errorf("%s: got the failures %v, want %v", change, got, want)
		}
	}
}

func TestUnseenDeallocationFailsOnlyOnce(t *testing.T) {
	c := newTable(t, server.Database(t))
	for n := range 3 {
		c.run(insert, n)
		if err := c.PgConn().Exec(t.Context(), "DEALLOCATE ALL").Close(); err != nil {
			t.Fatal(err)
		}
		if err := c.try(insert, -1-n); (err != nil) != (n == 0) {
			t.Errorf("round %d: got %v", n, err)
		}
	}
}

func TestPreparingDoesNotWaitForALock(t *testing.T) {
	url := server.Database(t)
	c, migration, observer := newTable(t, url), connect(t, url, nil), connect(t, url, nil)
	c.run("BEGIN")
	c.run(insert, 1)
	locked := make(chan error, 1)
	go func() { locked <- migration.try("BEGIN; LOCK t") }()
	waittest.Until(t, "the migration waits", func() (waits bool) {
		observer.QueryRow(t.Context(), "SELECT EXISTS (SELECT FROM pg_locks WHERE relation = 't'::regclass AND NOT granted)").Scan(&waits)
		return waits
	})
	c.run("COMMIT")
	if err := waittest.Receive(t, locked); err != nil {
		t.Fatal(err)
	}
	migration.run("COMMIT")
	c.run(insert, 2)
}

func TestPlanForAnEmptyTableIsReplaced(t *testing.T) {
	c := newTable(t, server.Database(t))
	c.run("ALTER TABLE t SET (autovacuum_enabled = false)")
	c.run("VACUUM t")
	const update = "UPDATE t SET s = 'x' WHERE n = $1"
	for range 10 { // PostgreSQL caches a generic plan from the sixth execution on
		c.run(update, 0)
	}
	c.run("INSERT INTO t SELECT generate_series(1, 2000)")
	for range replanInterval {
		c.run(update, 0)
	}
	const indexScans = "SELECT pg_stat_get_xact_numscans('t_pkey'::regclass)"
	var before int
	c.run("BEGIN")
	c.QueryRow(t.Context(), indexScans).Scan(&before)
	c.run(update, 0)
	c.want(indexScans, before+1)
}
