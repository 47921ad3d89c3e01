// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const (
	createStock = "CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (1, 0); GRANT ALL ON stock TO PUBLIC"
	updateStock = "UPDATE stock SET n = n + 1"
)

// psql runs statements on a new connection with the application name "psql".
func psql(t *testing.T, pool *pgxpool.Pool, statements string) *pgx.Conn {
	config := pool.Config().ConnConfig
	config.RuntimeParams["application_name"] = "psql"
	conn := must(pgx.ConnectConfig(t.Context(), config))
	t.Cleanup(func() { conn.Close(context.Background()) })
	succeed(t, errorOf(conn.Exec(t.Context(), statements)))
	return conn
}

// inBackground calls f with a context that ends with the test.
func inBackground(t *testing.T, f func(ctx context.Context)) {
	var done sync.WaitGroup
	done.Go(func() { f(t.Context()) })
	t.Cleanup(done.Wait)
}

func joined(t *testing.T, pool *pgxpool.Pool) *Journal {
	j := open(t, pool, "shop")
	must(j.replica.ownerID(t.Context()))
	return j
}

// runInInbox runs a statement in a new inbox transaction, in the background.
func runInInbox(t *testing.T, j *Journal, mark, statement string) {
	inBackground(t, func(ctx context.Context) {
		tx, err := j.Shared().BeginInbox(ctx, [][]byte{[]byte(mark)}, nil, forAnHour)
		if err == nil {
			defer tx.Rollback()
			InboxTx(tx.Context(ctx)).Exec(ctx, statement)
		}
	})
}

// expectBlocker waits until the regexp want matches findBlocker's result, formatted as "waiting: lock: holder".
func expectBlocker(t *testing.T, j *Journal, want string) {
	t.Helper()
	var got string
	if !waittest.Within(waittest.Timeout, func() bool {
		found, _, err := j.db.findBlocker(t.Context(), j.Shared().View(), nil)
		got = fmt.Sprint(err)
		if found != nil {
			got = fmt.Sprintf("%d: %s: %s", found.Waiting, found.Lock, found.Holder)
		}
		return regexp.MustCompile("^" + want + "$").MatchString(got)
	}) {
		t.Fatalf("got %s, want %s", got, want)
	}
}

func TestBlockerNamesTheLockAndItsHolder(t *testing.T) {
	t.Parallel()
	const inTx, idle = `session \d+ \(user postgres, psql, idle in transaction\)`, `session \d+ \(user postgres, psql, idle\)`
	for name, test := range map[string]struct{ holds, waits, want string }{
		"row":           {"BEGIN;" + updateStock, updateStock, "2: a row of table stock: " + inTx},
		"duplicate key": {"BEGIN; INSERT INTO stock VALUES (2, 0)", "INSERT INTO stock VALUES (2, 0)", "2: a row of table stock: " + inTx},
		"table":         {"BEGIN; LOCK stock", updateStock, "2: table stock: " + inTx},
		"advisory":      {"SELECT pg_advisory_lock(-7)", "SELECT pg_advisory_xact_lock(-7)", "2: advisory lock -7: " + idle},
		"advisory pair": {"SELECT pg_advisory_lock(7, -8)", "SELECT pg_advisory_xact_lock(7, -8)", `2: advisory lock \(7, -8\): ` + idle},
		"journal table": {"BEGIN; LOCK longshore.inbox IN SHARE MODE", "", `\d: table longshore.inbox: ` + inTx},
	} {
		t.Run(name, func(t *testing.T) {
			pool := newPool(t)
			execute(t, pool, createStock)
			j := joined(t, pool)
			psql(t, pool, test.holds)
			runInInbox(t, j, "a", test.waits)
			runInInbox(t, j, "b", test.waits)
			expectBlocker(t, j, test.want)
		})
	}
}

func TestBlockerIsTheEndOfTheChain(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	execute(t, pool, createStock)
	j, gid := joined(t, pool), "it's\n"+pool.Config().ConnConfig.Database
	literal := "'" + strings.ReplaceAll(gid, "'", "''") + "'"
	psql(t, pool, "BEGIN; SELECT pg_advisory_xact_lock(1); PREPARE TRANSACTION "+literal)
	defer execute(t, pool, "ROLLBACK PREPARED "+literal)
	between := psql(t, pool, "BEGIN;"+updateStock)
	inBackground(t, func(ctx context.Context) { between.Exec(ctx, "SELECT pg_advisory_xact_lock(1)") })
	runInInbox(t, j, "a", updateStock)
	expectBlocker(t, j, regexp.QuoteMeta(fmt.Sprintf("1: advisory lock 1: prepared transaction %q", gid)))
}

func TestBlockerCanBeAHandlerBehindPgBouncer(t *testing.T) {
	t.Parallel()
	pool := postgres.Pool(t, server.PgBouncer(t)+bouncerSetting)
	execute(t, pool, createStock)
	j := joined(t, pool)
	_, hung := beginMarked(t, j, "hung")
	var pid int
	succeed(t, hung.QueryRow(t.Context(), updateStock+" RETURNING pg_backend_pid()").Scan(&pid))
	runInInbox(t, j, "a", updateStock)
	expectBlocker(t, j, fmt.Sprintf(`1: a row of table stock: session %d \(a handler of replica \S+, user postgres, idle in transaction\)`, pid))
}

func TestViewHasTheLockThatStopsEveryInboxWorkerUntilItIsReleased(t *testing.T) {
	t.Parallel()
	admin, limited, _ := limitedRole(t, -1)
	execute(t, admin, createStock)
	n := newNode(t, postgres.Pool(t, strings.Replace(limited.Config().ConnString(), "pool_max_conns=16", "pool_max_conns=2", 1)))
	n.journal.db.locks.reportAfter = 0
	n.start(func(ctx context.Context, _ *rawMessage) error {
		return errorOf(InboxSQLTx(ctx).ExecContext(ctx, updateStock))
	}, host.Inbox(), host.Workers(2))
	holder := psql(t, admin, "BEGIN;"+updateStock)
	n.broker.Deliver("orders", identified("1", "a"), identified("2", "b"))

	var got *shared.LockWait
	waittest.Until(t, "both workers wait", func() bool {
		got = n.journal.Shared().View().Lock
		return got != nil && got.Waiting == 2
	})
	pid := holder.PgConn().PID()
	equal(t, *got, shared.LockWait{
		Waiting: 2, Since: got.Since, Lock: "a row of table stock", Holder: fmt.Sprintf("session %d (user postgres, psql)", pid),
	})
	n.until("one problem names the lock and its holder", func(h host.Health) bool {
		return len(h.Problems) == 1 && strings.Contains(h.Problems[0].Impact, got.Lock) && strings.Contains(h.Problems[0].Advice, got.Holder) &&
			h.Endpoints[0].Subscriptions[0].Problem == "lock"
	})
	succeed(t, errorOf(holder.Exec(t.Context(), "COMMIT")))
	n.awaitAcked(2)
	waittest.Until(t, "the lock is forgotten", func() bool { return n.journal.Shared().View().Lock == nil })
}

func TestViewHasTheLockThatBlocksTheHeartbeat(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	j := open(t, pool, "shop")
	j.db.locks.reportAfter = 0
	must(j.replica.ownerID(t.Context()))
	psql(t, pool, "BEGIN; LOCK longshore.pauses")
	waittest.Until(t, "the view has the lock", func() bool {
		view := j.Shared().View()
		return view.Err != nil && view.Lock != nil && view.Lock.Lock == "table longshore.pauses"
	})
}

func TestWaitsThatTimeOutAddUpWhileTheHolderStays(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	execute(t, pool, createStock)
	j := joined(t, pool)
	psql(t, pool, "BEGIN;"+updateStock)
	w := lockWatch{reportAfter: time.Hour, began: map[txTag]time.Time{0: {}}}
	update := func() { w.update(t.Context(), j.db, j.Shared().View()) }
	seeWait := func(mark string) {
		before := w.foundAt
		runInInbox(t, j, mark, updateStock)
		waittest.Until(t, "the wait is seen", func() bool {
			update()
			return w.foundAt != before
		})
	}
	seeWait("a")
	equal(t, w.reported.Load(), nil)

	w.found.Since = w.found.Since.Add(-2 * time.Hour)
	execute(t, pool, "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid'")
	expectBlocker(t, j, "<nil>")
	update()
	seeWait("b")
	if w.reported.Load() == nil {
		t.Error("the lock is not reported")
	}
}

func TestLocksAreNotLookedUpWhileNoTransactionIsSlow(t *testing.T) {
	w := lockWatch{began: map[txTag]time.Time{1: time.Now().Add(time.Hour), 2: {}}}
	w.end(2)
	w.update(t.Context(), nil, nil) // the database is nil, so any query would panic
}
