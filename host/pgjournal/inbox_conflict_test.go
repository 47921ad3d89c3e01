// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// isolatedLedger returns a pool of 16 connections with the given default isolation level. conflicts counts
// the transaction conflicts on that pool, and on pools that copy its configuration.
func isolatedLedger(t *testing.T, level string) (_ *pgxpool.Pool, conflicts *atomic.Int32) {
	config, conflicts := newLedger(t).Config(), new(atomic.Int32)
	config.MaxConns = 16
	config.ConnConfig.RuntimeParams["default_transaction_isolation"] = level
	config.ConnConfig.OnPgError = func(_ *pgconn.PgConn, e *pgconn.PgError) bool {
		if isConflict(e) {
			conflicts.Add(1)
		}
		return e.SeverityUnlocalized != "FATAL"
	}
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	succeed(t, err)
	t.Cleanup(pool.Close)
	return pool, conflicts
}

func TestJournalCausesNoConflictsWhateverTheIsolation(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		byDefault string
		chosen    string
		want      string
	}{
		{"serializable", "", "serializable"},
		{"repeatable read", "", "repeatable read"},
		{"read committed", "serializable", "serializable"},
		{"serializable", "repeatable read", "repeatable read"},
	} {
		t.Run(fmt.Sprint(c.byDefault, ", ", c.chosen), func(t *testing.T) {
			pool, conflicts := isolatedLedger(t, c.byDefault)
			const messages = 400
			n := newNode(t, pool)
			// Retry some messages and dead-letter others, so that every kind of journal statement runs.
			n.start(func(ctx context.Context, m *rawMessage) error {
				switch payload := string(m.Value); {
				case strings.HasSuffix(payload, "00"):
					return host.DeadLetter(errRefused)
				case strings.HasSuffix(payload, "50") && m.Attempt() == 1:
					return host.RetryAfter(0, errRefused)
				}
				return errorOf(InboxTx(ctx).Exec(ctx, "INSERT INTO ledger VALUES (current_setting('transaction_isolation'))"))
			}, host.Inbox(host.InboxIsolation(c.chosen)), host.ByKey(), host.KeepOrder(), host.Workers(16),
				host.MaxAttempts(2), host.StoreDeadLetters(), host.Forward(n.bus.To("done")))
			for i := range messages {
				id := fmt.Sprintf("%03d", i)
				n.broker.Deliver("orders", identified(id, id).With("partition-key", fmt.Sprint(i%64)))
			}
			const applied = messages - messages/100
			waittest.Count(t, "forwards", applied, func() int { return len(n.published("done")) })
			wantLedger(t, pool, strings.TrimSpace(strings.Repeat(c.want+" ", applied)))
			if got := conflicts.Load(); got != 0 {
				t.Errorf("got %d conflicts, want none", got)
			}
		})
	}
}

func TestLookupFindsAMarkWhenSerializable(t *testing.T) {
	t.Parallel()
	pool, _ := isolatedLedger(t, "serializable")
	j := newNode(t, pool).start(nil).journal
	first, _ := beginMarked(t, j, "gave up")
	succeed(t, first.Commit(t.Context(), nil))
	second := must(j.Shared().BeginInbox(t.Context(), [][]byte{[]byte("id")}, []byte("gave up"), forAnHour))
	defer second.Rollback()
	if !second.Found([]byte("gave up")) || second.Found([]byte("id")) {
		t.Error("want only the committed mark to be found")
	}
}

func TestConflictIsRunAgainBeforeItCostsAnAttempt(t *testing.T) {
	t.Parallel()
	raise := func(ctx context.Context, code string) error {
		return errorOf(InboxTx(ctx).Exec(ctx, "DO $$ BEGIN RAISE SQLSTATE '"+code+"'; END $$"))
	}
	conflicts := map[string]func(context.Context) error{
		"statement": func(ctx context.Context) error { return raise(ctx, "40001") },
		"deadlock":  func(ctx context.Context) error { return raise(ctx, "40P01") },
		"retried":   func(ctx context.Context) error { return host.RetryAfter(time.Hour, raise(ctx, "40001")) },
		"unwrapped": func(ctx context.Context) error { raise(ctx, "40001"); return errRefused },
		"ignored":   func(ctx context.Context) error { raise(ctx, "40001"); return nil },
		"commit": func(ctx context.Context) error {
			return errorOf(InboxTx(ctx).Exec(ctx, "INSERT INTO doomed DEFAULT VALUES"))
		},
	}
	for kind, register := range singleAndBatch {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			pool := newLedger(t)
			execute(t, pool, `CREATE TABLE doomed ();
				CREATE FUNCTION conflict() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE SQLSTATE '40001'; END $$;
				CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON doomed INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION conflict()`)
			runs := make(map[string]int) // needs no lock, because there is one worker
			n := newNode(t, pool)
			register(n, func(ctx context.Context, m *rawMessage) error {
				name := string(m.Value)
				runs[name]++
				switch {
				case name == "always":
					return raise(ctx, "40001")
				case runs[name] < 8:
					return conflicts[name](ctx)
				}
				return book(ctx, m)
			}, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters(), host.Forward(n.bus.To("done")))
			n.start(nil)
			for name := range conflicts {
				n.broker.Deliver("orders", identified(name, name))
			}
			n.awaitAcked(uint64(len(conflicts)))
			wantLedger(t, pool, "commit deadlock ignored retried statement unwrapped")

			n.broker.Deliver("orders", identified("always", "always"))
			var letters []journal.DeadLetter
			waittest.Count(t, "dead letters", 1, func() int {
				letters, _ = n.journal.Admin().DeadLetters(t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 9})
				return len(letters)
			})
			succeed(t, n.service.Stop())
			if got := letters[0].Error; runs["always"] != 10 || !strings.Contains(got, "40001") || !strings.Contains(got, "10 times in a row") {
				t.Errorf("got %q after %d runs", got, runs["always"])
			}
			if len(n.log.Lines("WARN", "conflicted with another; the message runs again")) == 0 {
				t.Error("the conflicts were not logged")
			}
		})
	}
}

func TestConcurrentDuplicatesCostNoAttemptWhenSerializable(t *testing.T) {
	t.Parallel()
	pool, _ := isolatedLedger(t, "serializable")
	n := newNode(t, pool).start(func(ctx context.Context, m *rawMessage) error {
		awaitLockWaiter(t, pool)
		return book(ctx, m)
	}, host.Inbox(), host.Workers(2), host.MaxAttempts(1), host.StoreDeadLetters())
	n.broker.Deliver("orders", identified("1", "x"), identified("1", "x"))
	n.awaitAcked(2)
	wantLedger(t, pool, "x")
}

func TestReplicasThatRaceSkipADuplicateAtAChosenIsolationLevel(t *testing.T) {
	t.Parallel()
	for kind, register := range singleAndBatch {
		for _, level := range []string{"repeatable read", "serializable"} {
			t.Run(fmt.Sprint(kind, " ", level), func(t *testing.T) {
				pool := newLedger(t)
				nodes := []*node{newNode(t, pool), newNode(t, pool)}
				for _, n := range nodes {
					register(n, func(ctx context.Context, _ *rawMessage) error {
						awaitLockWaiter(t, pool)
						return errorOf(InboxTx(ctx).Exec(ctx, "INSERT INTO ledger VALUES (current_setting('transaction_isolation'))"))
					}, host.Inbox(host.InboxIsolation(level)), host.MaxAttempts(1), host.StoreDeadLetters())
					n.start(nil)
				}
				for _, n := range nodes {
					n.broker.Deliver("orders", identified("1", "x"))
				}
				for _, n := range nodes {
					n.awaitAcked(1)
				}
				wantLedger(t, pool, level)
			})
		}
	}
}

func TestWaitForADuplicateIsNoOutageWhenSerializable(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	j := newNode(t, pool).start(nil).journal
	first, _ := beginMarked(t, j, "id")
	committed := make(chan error)
	go func() {
		awaitLockWaiter(t, pool)
		committed <- first.Commit(t.Context(), nil)
	}()
	second, err := j.Shared().BeginInbox(t.Context(), [][]byte{[]byte("id")}, nil, shared.InboxOptions{Isolation: "serializable"})
	succeed(t, err, <-committed)
	defer second.Rollback()
	equal(t, second.Found([]byte("id")), true)
}

func TestSetTransactionNamesTheOption(t *testing.T) {
	t.Parallel()
	j := newNode(t, poolOfSize(t, 1)).start(nil).journal
	for _, statement := range []string{"SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "VACUUM"} {
		tx, handler := beginMarked(t, j, "id")
		handler.Exec(t.Context(), statement)
		err := tx.Abort()
		if named := strings.Contains(fmt.Sprint(err), "host.InboxIsolation"); named == (statement == "VACUUM") {
			t.Errorf("%s: got %v", statement, err)
		}
	}
}

func awaitLockWaiter(t *testing.T, pool *pgxpool.Pool) {
	if !waittest.Within(waittest.Timeout, func() (waits bool) {
		pool.QueryRow(t.Context(), "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid')").Scan(&waits)
		return waits
	}) {
		t.Error("no transaction waits for a lock")
	}
}
