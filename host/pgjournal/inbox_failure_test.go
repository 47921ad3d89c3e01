// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func poolOfSize(t *testing.T, size int) *pgxpool.Pool {
	return postgres.Pool(t, fmt.Sprint(server.Database(t), "&pool_max_conns=", size))
}

func (n *node) awaitAcked(want uint64) {
	n.t.Helper()
	n.until("the messages are acked", func(h host.Health) bool { return h.Endpoints[0].Subscriptions[0].Counters.Acked == want })
}

func TestInboxHandlersCanQueryAPoolOfTheSizeOfWorkers(t *testing.T) {
	t.Parallel()
	const workers = 8
	pool := poolOfSize(t, workers)
	var inTransaction atomic.Int32
	n := newNode(t, pool).start(func(ctx context.Context, _ *rawMessage) error {
		inTransaction.Add(1)
		if !waittest.Within(waittest.Timeout, func() bool { return inTransaction.Load() >= workers }) {
			t.Error("the handlers did not all run at once")
		}
		return pool.Ping(ctx)
	}, host.Inbox(), host.Workers(workers))
	for i := range workers {
		n.broker.Deliver("orders", identified(fmt.Sprint(i), "x"))
	}
	n.awaitAcked(workers)
	if lines := n.log.Lines("pool_max_conns"); len(lines) > 0 {
		t.Errorf("got %q, want no warning", lines)
	}
}

func TestStartupWarnsOnceIfThePoolLimitsInboxWorkers(t *testing.T) {
	t.Parallel()
	n := newNode(t, poolOfSize(t, 8))
	host.Handle(n.bus.Subscription("payments"), book, host.Inbox())
	host.Handle(n.bus.Subscription("audit"), book, host.Workers(20))
	n.start(book, host.Inbox(), host.Workers(8))
	if lines := n.log.Lines("pool_max_conns"); len(lines) != 1 || len(n.log.Lines("WARN", "orders", "only 8 run", "pool_max_conns=9")) != 1 {
		t.Errorf("got %q, want one warning that asks for 9 connections", lines)
	}
}

func TestWaitForAConnectionBlamesThePool(t *testing.T) {
	t.Parallel()
	store := newNode(t, poolOfSize(t, 1)).start(nil).journal.Shared()
	first, err := store.BeginInbox(t.Context(), [][]byte{[]byte("1")}, nil, forAnHour)
	succeed(t, err)
	defer first.Rollback()
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err = store.BeginInbox(ctx, [][]byte{[]byte("2")}, nil, forAnHour)
	if !errors.Is(err, shared.ErrPoolFull) || !errors.Is(err, shared.ErrUnavailable) {
		t.Errorf("got %v, want ErrPoolFull and ErrUnavailable", err)
	}
}

func TestRefusalBeforeTheHandlerCostsNoAttempt(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	n := newNode(t, pool).start(book, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters())
	execute(t, pool, "CREATE SEQUENCE tries; ALTER TABLE longshore.inbox ADD CHECK (nextval('tries') > 2)")
	n.broker.Deliver("orders", identified("1", "x"))
	n.awaitAcked(1)
	wantLedger(t, pool, "x")
}

func TestOneLostConnectionCostsNoAttempt(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	var once sync.Once
	n := newNode(t, pool).start(func(ctx context.Context, m *rawMessage) error {
		once.Do(func() { InboxTx(ctx).Exec(ctx, "SELECT pg_terminate_backend(pg_backend_pid())") })
		return book(ctx, m)
	}, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters())
	n.broker.Deliver("orders", identified("1", "x"))
	n.awaitAcked(1)
	wantLedger(t, pool, "x")
}

func TestHandlerThatEndsItsTransactionUsesAnAttempt(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	// idle leaves the transaction idle until the server closes its connection.
	idle := func(ctx context.Context) {
		tx := InboxTx(ctx)
		tx.Exec(ctx, "SET LOCAL idle_in_transaction_session_timeout = 1")
		waittest.Within(waittest.Timeout, func() (gone bool) {
			pool.QueryRow(ctx, "SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = $1)", tx.Conn().PgConn().PID()).Scan(&gone)
			return gone
		})
	}
	const timedOut, disconnected = "(SQLSTATE 25P03): make the handler faster, or raise idle_in_transaction_session_timeout", "lost its connection 3 times"
	cases := map[string]struct {
		handler host.Handler[[]byte]
		want    string
		runs    int // the expected number of handler runs per attempt; a slow database can cause more
	}{
		"idles before a query":  {func(ctx context.Context, m *rawMessage) error { idle(ctx); return book(ctx, m) }, timedOut, 1},
		"idles before commit":   {func(ctx context.Context, _ *rawMessage) error { idle(ctx); return nil }, timedOut, 1},
		"idles and fails":       {func(ctx context.Context, _ *rawMessage) error { idle(ctx); return errRefused }, timedOut, 1},
		"ignores the timeout":   {func(ctx context.Context, m *rawMessage) error { idle(ctx); book(ctx, m); return nil }, timedOut, 1},
		"closes its connection": {func(ctx context.Context, _ *rawMessage) error { return InboxTx(ctx).Conn().Close(ctx) }, disconnected, 3},
		"terminates its server process": {func(ctx context.Context, _ *rawMessage) error {
			_, err := InboxTx(ctx).Exec(ctx, "SELECT pg_terminate_backend(pg_backend_pid())")
			return err
		}, disconnected, 3},
		"cancels its query": {func(ctx context.Context, _ *rawMessage) error {
			ctx, cancel := context.WithCancel(ctx)
			defer time.AfterFunc(10*time.Millisecond, cancel).Stop()
			_, err := InboxTx(ctx).Exec(ctx, "SELECT pg_sleep(60)")
			return err
		}, "context canceled", 1},
	}
	var mu sync.Mutex
	runs := make(map[string]int)
	n := newNode(t, pool).start(func(ctx context.Context, m *rawMessage) error {
		mu.Lock()
		runs[string(m.Value)]++
		mu.Unlock()
		return cases[string(m.Value)].handler(ctx, m)
	}, host.Inbox(), host.Workers(4), host.MaxAttempts(1), host.StoreDeadLetters())
	for name := range cases {
		n.broker.Deliver("orders", identified(name, name))
	}
	var letters []journal.DeadLetter
	waittest.Count(t, "dead letters", len(cases), func() int {
		letters, _ = n.journal.Admin().DeadLetters(t.Context(), journal.DeadLetterFilter{}, journal.Page{Limit: 99})
		return len(letters)
	})
	succeed(t, n.service.Stop())
	for _, l := range letters {
		name := string(l.Message.Payload)
		if c := cases[name]; !strings.Contains(l.Error, c.want) || runs[name] < c.runs {
			t.Errorf("a handler that %s: got %q after %d runs, want %q after %d", name, l.Error, runs[name], c.want, c.runs)
		}
	}
	for _, text := range []string{"25P03", "runs again without using an attempt"} {
		if len(n.log.Lines(text)) == 0 {
			t.Errorf("the log lacks %q", text)
		}
	}
	wantLedger(t, pool, "")
}
