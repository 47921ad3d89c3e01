// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/internal/testkit/freeport"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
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

func TestCopyWithAHistoryStaysReadableForSchema1(t *testing.T) {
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
