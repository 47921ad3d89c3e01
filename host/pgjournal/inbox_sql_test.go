// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

const insertEntry = "INSERT INTO ledger VALUES ($1)"

func execSQL(ctx context.Context, query string, args ...any) error {
	return errorOf(InboxSQLTx(ctx).ExecContext(ctx, query, args...))
}

// beginSQL returns an inbox transaction and its handler's context.
func beginSQL(t *testing.T, j *Journal) (shared.InboxTx, context.Context) {
	tx, _ := beginMarked(t, j, t.Name())
	return tx, tx.Context(t.Context())
}

func TestSQLTxIsTheInboxTransaction(t *testing.T) {
	t.Parallel()
	for kind, register := range singleAndBatch {
		t.Run(kind, func(t *testing.T) {
			pool := newLedger(t)
			n := newNode(t, pool)
			register(n, func(ctx context.Context, m *rawMessage) error {
				tx := InboxSQLTx(ctx)
				defer tx.Rollback() // this is harmless, because the next message of a batch gets a new sql.Tx
				if err := errors.Join(book(ctx, m), execSQL(ctx, "UPDATE ledger SET entry = upper(entry)")); err != nil {
					return err
				}
				switch {
				case string(m.Value) == "bad":
					return execSQL(ctx, "SELECT 1/0")
				case m.Attempt() == 1:
					return tx.Commit()
				}
				return nil
			}, host.Inbox(), host.MaxAttempts(2), host.DeadLetterTo(n.bus.To("dead")), host.Forward(n.bus.To("done")))
			n.start(nil)
			n.broker.Deliver("orders", identified("1", "a"), identified("2", "bad"), identified("3", "c"), identified("1", "a"))
			n.awaitPublished("dead", "bad")
			waittest.Count(t, "forwards", 2, func() int { return len(n.published("done")) })
			wantLedger(t, pool, "A C")
		})
	}
	equal(t, InboxSQLTx(t.Context()) == nil, true)
}

func TestHandlerCannotEndItsSQLTx(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	tx, ctx := beginSQL(t, newNode(t, pool).start(nil).journal)
	for i, end := range []func(*sql.Tx) error{
		(*sql.Tx).Commit,
		(*sql.Tx).Rollback,
		func(tx *sql.Tx) error { return errorOf(tx.Exec("SELECT 1; COMMIT")) },
		func(tx *sql.Tx) error { return tx.QueryRow("ROLLBACK").Err() },
		func(tx *sql.Tx) error { return errorOf(must(tx.Prepare("COMMIT")).Exec()) },
	} {
		succeed(t, execSQL(ctx, insertEntry, fmt.Sprint(i)))
		equal(t, end(InboxSQLTx(ctx)), errHostOwnsTx)
	}
	wantLedger(t, pool, "")
	succeed(t, tx.Commit(ctx, nil))
	wantLedger(t, pool, "0 1 2 3 4")
}

func TestEndingTheTransactionThroughPgxLosesNothing(t *testing.T) {
	t.Parallel()
	for statement, want := range map[string]error{"ROLLBACK": errRolledBack, "COMMIT": nil} {
		pool := newPool(t)
		tx, handler := beginMarked(t, newNode(t, pool).start(nil).journal, "id")
		must(handler.Exec(t.Context(), statement))
		equal(t, tx.Commit(t.Context(), []stored.Outgoing{{Copy: host.Copy{To: core.Destination{Endpoint: "other"}}}}), want)
		stored := must(pool.Exec(t.Context(), "SELECT FROM longshore.outbox")).RowsAffected()
		equal(t, stored == 1, want == nil)
	}
}

func TestSQLTxEndsWithTheHandler(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(shared.InboxTx) error{
		"commit": func(tx shared.InboxTx) error { return tx.Commit(t.Context(), nil) },
		"abort":  shared.InboxTx.Abort,
	} {
		t.Run(name, func(t *testing.T) {
			pool := newLedger(t)
			tx, ctx := beginSQL(t, newNode(t, pool).start(nil).journal)
			handler := InboxSQLTx(ctx)
			statement := must(handler.Prepare(insertEntry))
			rows := must(handler.Query("INSERT INTO ledger VALUES ('a'), ('b') RETURNING entry"))
			equal(t, execSQL(ctx, "SELECT"), errRowsOpen)
			leaked := make(chan error)
			go func() {
				err := errRowsOpen
				for err == nil || errors.Is(err, errRowsOpen) {
					err = execSQL(ctx, "SELECT")
				}
				leaked <- err
			}()

			succeed(t, end(tx))
			equal(t, rows.Next(), false)
			equal(t, waittest.Receive(t, leaked), sql.ErrTxDone)
			equal(t, execSQL(ctx, "SELECT"), sql.ErrTxDone)
			equal(t, errorOf(handler.Exec("SELECT")), sql.ErrTxDone)
			if _, err := statement.Exec("late"); err == nil {
				t.Error("a statement still runs")
			}
			wantLedger(t, pool, map[string]string{"commit": "a b"}[name])
		})
	}
}

type panickingValue struct{}

func (panickingValue) Value() (driver.Value, error) { panic("no") }

func TestPanicInAQuerysArgumentLeavesTheSQLTxUsable(t *testing.T) {
	t.Parallel()
	tx, ctx := beginSQL(t, newNode(t, newPool(t)).start(nil).journal)
	err := InboxSQLTx(ctx).QueryRow("SELECT $1::text", panickingValue{}).Err()
	equal(t, errors.As(err, new(*host.PanicError)), true)
	succeed(t, tx.Commit(ctx, nil))
}

func TestStatementThatOutlastsItsHandlerIsInterrupted(t *testing.T) {
	t.Parallel()
	pool := poolOfSize(t, 1)
	j := newNode(t, pool).start(nil).journal
	tx, ctx := beginSQL(t, j)
	go InboxSQLTx(ctx).Exec("SELECT pg_sleep(600)")
	waittest.Until(t, "the statement runs", func() bool {
		const sleepers = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'PgSleep'"
		return must(pool.Exec(ctx, sleepers)).RowsAffected() > 0
	})
	equal(t, tx.Commit(ctx, nil), errSQLInUse)
	tx.Rollback()
	next, _ := beginSQL(t, j)
	equal(t, next.Found([]byte(t.Name())), false)
}

func TestFailuresOfAnSQLTxAreBlamedAsWithPgx(t *testing.T) {
	t.Parallel()
	cases := map[string]struct {
		query string
		want  string
		runs  int32
	}{
		"failure":         {"SELECT 1/0", "resulted in rollback", 1},
		"conflict":        {"DO $$ BEGIN RAISE SQLSTATE '40001'; END $$", "10 times in a row", 10},
		"lost connection": {"SELECT pg_terminate_backend(pg_backend_pid())", "lost its connection 3 times", 3},
		"isolation":       {"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "host.InboxIsolation", 1},
		"timeout":         {"SELECT pg_sleep(600)", "deadline exceeded", 1},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pool := newLedger(t)
			timeout := waittest.Timeout
			if name == "timeout" {
				timeout = 100 * time.Millisecond
			}
			var runs atomic.Int32
			n := newNode(t, pool).start(func(ctx context.Context, _ *rawMessage) error {
				runs.Add(1)
				execSQL(ctx, insertEntry, name)
				execSQL(ctx, c.query) // the handler deliberately ignores this statement's error
				return ctx.Err()
			}, host.Inbox(), host.Timeout(timeout), host.MaxAttempts(1), host.StoreDeadLetters())
			n.broker.Deliver("orders", identified("1", "x"))
			var letters []journal.DeadLetter
			waittest.Count(t, "dead letters", 1, func() int {
				letters, _ = n.journal.Admin().DeadLetters(t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 1})
				return len(letters)
			})
			if got := letters[0].Error; !strings.Contains(got, c.want) || runs.Load() < c.runs {
				t.Errorf("got %q after %d runs, want %q after %d", got, runs.Load(), c.want, c.runs)
			}
			wantLedger(t, pool, "")
		})
	}
}

func TestMiddlewareKeepsItsSQLTxWhenACallIsUndone(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	tx, ctx := beginSQL(t, newNode(t, pool).start(nil).journal)
	held := InboxSQLTx(ctx)
	undo := must(tx.Savepoint(ctx))
	must(held.Exec(insertEntry, "undone"))
	undo()
	must(held.Exec(insertEntry, "kept"))
	succeed(t, tx.Commit(ctx, nil))
	wantLedger(t, pool, "kept")
}

func TestCallThatCannotBeUndoneIsNotCommitted(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	tx, ctx := beginSQL(t, newNode(t, pool).start(nil).journal)
	undo := must(tx.Savepoint(ctx))
	must(InboxSQLTx(ctx).Query(insertEntry+" RETURNING entry", "x")) // the rows are deliberately left open
	undo()
	if err := tx.Commit(ctx, nil); err == nil || errors.Is(err, shared.ErrUnavailable) {
		t.Errorf("got %v, want a failure of the handler", err)
	}
	wantLedger(t, pool, "")
}

func TestSQLTxConvertsThePoolsTypes(t *testing.T) {
	t.Parallel()
	url := server.Database(t)
	execute(t, postgres.Pool(t, url), "CREATE TYPE price AS (cents int, currency text)")
	pool := configuredPool(t, url, func(c *pgxpool.Config) {
		c.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
			types, err := conn.LoadTypes(ctx, []string{"price"})
			conn.TypeMap().RegisterTypes(types)
			return err
		}
	})
	type price struct {
		Cents    int
		Currency string
	}
	_, ctx := beginSQL(t, newNode(t, pool).start(nil).journal)
	var got string
	var when time.Time
	row := InboxSQLTx(ctx).QueryRow("SELECT concat($1::price, $2::int[]), $3::timestamptz", price{5, "EUR"}, []int{1, 2}, epoch)
	succeed(t, row.Scan(&got, &when))
	equal(t, got, "(5,EUR){1,2}")
	equal(t, when, epoch)
}

func TestPreparedStatementsCostNothingInAnyQueryMode(t *testing.T) {
	t.Parallel()
	urls := map[string]string{"direct": server.Database(t), "PgBouncer": server.PgBouncer(t)}
	for route, url := range urls {
		ledger := postgres.Pool(t, url+bouncerSetting)
		execute(t, ledger, "CREATE TABLE ledger (entry text)")
		for _, mode := range []string{"cache_statement", "cache_describe", "exec", "simple_protocol"} {
			if route == "PgBouncer" && mode == "cache_statement" {
				continue // this mode does not work through PgBouncer
			}
			t.Run(route+" "+mode, func(t *testing.T) {
				execute(t, ledger, "DELETE FROM ledger")
				j := newNode(t, configuredPool(t, url+"&default_query_exec_mode="+mode, countRoundTrips)).start(nil).journal
				const insertLevel = "INSERT INTO ledger VALUES (current_setting($1))"
				atStartup := must(sharedStore{j}.SQLDB(ledger).Prepare(insertLevel))
				var trips int32
				for i := range 2 { // the first iteration fills the statement caches
					opts := shared.InboxOptions{Retention: time.Hour, Isolation: "serializable"}
					tx := must(j.Shared().BeginInbox(t.Context(), [][]byte{fmt.Append(nil, mode, i)}, []byte("gave up"), opts))
					ctx := tx.Context(t.Context())
					must(InboxSQLTx(ctx).Stmt(atStartup).Exec("transaction_isolation"))
					must(must(InboxSQLTx(ctx).Prepare(insertLevel)).Exec("transaction_isolation"))
					named := must(InboxTx(ctx).Exec(ctx, "SELECT FROM pg_prepared_statements WHERE statement = $1", insertLevel))
					equal(t, named.RowsAffected(), map[string]int64{"cache_statement": 1}[mode])
					succeed(t, tx.Commit(ctx, nil))
					trips = InboxTx(ctx).Conn().PgConn().Conn().(*socket).Conn.(*countingConn).trips.Swap(0)
				}
				equal(t, trips, 2+3)
				wantLedger(t, ledger, "serializable serializable serializable serializable")
			})
		}
	}
}

func TestApplicationsSQLDBIsOutsideTheTransaction(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	j := newNode(t, pool).start(nil).journal
	db := sharedStore{j}.SQLDB(pool)
	db.SetMaxIdleConns(2)
	db.SetMaxOpenConns(2)
	for range 2 {
		tx, ctx := beginSQL(t, j)
		succeed(t, db.PingContext(ctx), execSQL(ctx, insertEntry, "inside"))
		outside := must(db.BeginTx(ctx, nil))
		succeed(t, errorOf(outside.Exec(insertEntry, "outside")), outside.Commit(), tx.Abort())
	}
	wantLedger(t, pool, "outside outside")
	equal(t, pool.Stat().AcquiredConns(), 0)
}

func TestHandlersDoNotUseUpTheApplicationsMaxOpenConns(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	j := newNode(t, pool).start(nil).journal
	db := sharedStore{j}.SQLDB(pool)
	db.SetMaxOpenConns(1)
	prepared := must(db.Prepare(insertEntry))
	defer prepared.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	var open []shared.InboxTx
	for _, mark := range []string{"a", "b"} {
		tx, _ := beginMarked(t, j, mark)
		succeed(t, errorOf(InboxSQLTx(tx.Context(ctx)).Stmt(prepared).Exec(mark)))
		open = append(open, tx)
	}
	succeed(t, db.PingContext(ctx), open[0].Commit(ctx, nil), open[1].Commit(ctx, nil))
	wantLedger(t, pool, "a b")
	equal(t, db.Stats().MaxOpenConnections, 1)
}

func TestSQLTxWorksAfterTheApplicationClosesItsSQLDB(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	j := newNode(t, pool).start(nil).journal
	succeed(t, sharedStore{j}.SQLDB(pool).Close())
	tx, ctx := beginSQL(t, j)
	succeed(t, execSQL(ctx, insertEntry, "x"), tx.Commit(ctx, nil))
	wantLedger(t, pool, "x")
}
