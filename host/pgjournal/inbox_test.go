// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func newLedger(t *testing.T) *pgxpool.Pool {
	pool := newPool(t)
	_, err := pool.Exec(t.Context(), "CREATE TABLE ledger (entry text)")
	succeed(t, err)
	return pool
}

func book(ctx context.Context, m *rawMessage) error {
	_, err := InboxTx(ctx).Exec(ctx, "INSERT INTO ledger VALUES ($1)", string(m.Value))
	return err
}

func wantLedger(t *testing.T, pool *pgxpool.Pool, want string) {
	t.Helper()
	var got string
	succeed(t, pool.QueryRow(t.Context(), "SELECT coalesce(string_agg(entry, ' ' ORDER BY entry), '') FROM ledger").Scan(&got))
	if got != want {
		t.Errorf("the ledger has %q, want %q", got, want)
	}
}

func identified(id, payload string) hosttest.Message {
	return hosttest.Text(payload).With(core.IDHeader, id)
}

func TestInboxCommitsWorkAndMessagesOnce(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	n := newNode(t, pool)
	events := host.To[[]byte](n.Host, n.bus.To("events"))
	n.start(func(ctx context.Context, m *rawMessage) error {
		defer InboxTx(ctx).Rollback(ctx) // handlers often do this out of habit, so it must be harmless
		succeed(t, book(ctx, m), events.PublishWith(m, m.Value))
		m.ReplaceAll(m.Value, m.Value)
		switch m.Attempt() {
		case 1:
			return InboxTx(ctx).Commit(ctx)
		case 2:
			panic("no")
		}
		return nil
	}, host.Inbox(), host.Workers(4), host.MaxAttempts(3), host.StoreDeadLetters(), host.Publishes(events), host.Forward(n.bus.To("done")))
	n.broker.Deliver("orders", identified("1", "x"), identified("1", "x"), identified("1", "x"))
	n.service.Wait()
	wantLedger(t, pool, "x")
	n.awaitPublished("events", "x")
	n.awaitPublished("done", "x", "x")
	if done := n.broker.Published("done"); done[0].Header(core.IDHeader) == "1" || done[0].Header(core.IDHeader) == done[1].Header(core.IDHeader) {
		t.Errorf("got %v, want a new, distinct ID on each", done)
	}
}

func TestFailedCallLeavesNoWorkWhenMiddlewareTriesAgain(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	var failed atomic.Bool
	n := newNode(t, pool).start(func(ctx context.Context, m *rawMessage) error {
		if err := book(ctx, m); err != nil || failed.Swap(true) {
			return err
		}
		return errRefused
	}, host.Inbox(), host.Middleware(func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			if next(ctx, m) == nil {
				return nil
			}
			return next(ctx, m)
		}
	}))
	n.broker.Handled(t, "orders", identified("1", "x"))
	wantLedger(t, pool, "x")
}

func TestInboxTellsIdenticalMessagesFromDuplicates(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	n := newNode(t, pool)
	n.broker.Source("by-payload", hosttest.Session())
	byPayload := func(m core.Message) string { return strings.TrimPrefix(string(m.Payload), "default") }
	host.Handle(n.bus.Subscription("by-payload"), book, host.Inbox(host.InboxID(byPayload)), host.StoreDeadLetters())
	n.start(book, host.Inbox())
	n.broker.Double("orders", 1)
	n.broker.Deliver("orders", hosttest.Text("transport"), hosttest.Text("transport"))
	n.broker.Deliver("orders", identified("1", "producer"), identified("2", "producer"), identified("1", "changed"))
	n.broker.Deliver("by-payload", identified("3", "1"), identified("4", "1"), identified("5", "default"), identified("5", "default"), identified("6", "default"))
	n.service.Wait()
	wantLedger(t, pool, "1 default default producer producer transport transport")
}

func TestReplayedDeadLetterIsStillADuplicate(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	var failed atomic.Bool
	n := newNode(t, pool).start(func(ctx context.Context, m *rawMessage) error {
		if !failed.Swap(true) {
			return errRefused
		}
		return book(ctx, m)
	}, host.Inbox(), host.MaxAttempts(1))
	n.broker.Double("orders", 1)
	n.broker.Deliver("orders", hosttest.Text("x"))
	n.service.Wait()
	admin := n.journal.Admin()
	replays, err := admin.RequestReplay(t.Context(), journal.DeadLetterFilter{}, dlq.ReplayOptions{})
	succeed(t, err)
	waittest.Until(t, "the replay has succeeded", func() bool {
		r, _ := admin.Replay(t.Context(), replays[0].ID)
		return r.Succeeded == 1
	})
	wantLedger(t, pool, "x")
}

func TestExpiredMarksArePurged(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	n := newNode(t, pool).start(book, host.Inbox(host.InboxRetention(time.Millisecond)))
	n.broker.Handled(t, "orders", identified("1", "x"))
	waittest.Until(t, "the mark is gone", func() (gone bool) {
		succeed(t, pool.QueryRow(t.Context(), "SELECT NOT EXISTS (SELECT FROM longshore.inbox)").Scan(&gone))
		return gone
	})
	n.broker.Handled(t, "orders", identified("1", "x"))
	wantLedger(t, pool, "x x")
}

func TestTakeoverEndsAFrozenInboxTransaction(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	booked, release := make(chan struct{}), make(chan struct{})
	a := newNode(t, pool).start(func(ctx context.Context, m *rawMessage) error {
		err := book(ctx, m)
		close(booked)
		<-release
		return errors.Join(err, book(ctx, m))
	}, host.Inbox(), host.MaxAttempts(1), host.StoreDeadLetters())
	b := newNode(t, pool).start(book, host.Inbox())
	a.broker.Deliver("orders", identified("1", "a"))
	waittest.Receive(t, booked)
	thaw := expire(t, a.journal)
	b.broker.Handled(t, "orders", identified("1", "b"))
	thaw()
	close(release)
	a.until("the lost connection has cost no attempt", func(h host.Health) bool { return h.Endpoints[0].Subscriptions[0].Counters.Acked == 1 })
	wantLedger(t, pool, "b")
}

// Rerunning a redelivered dead letter would break key order: the inbox skips the later messages of its key,
// so this older message would take effect last.
func TestRedeliveredDeadLetterDoesNotRunUnderKeepOrderUntilItIsReplayed(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	var failed atomic.Bool
	n := newNode(t, pool).start(func(ctx context.Context, m *rawMessage) error {
		if !failed.Swap(true) {
			return errRefused
		}
		return book(ctx, m)
	}, host.Inbox(), host.ByKey(), host.KeepOrder(), host.MaxAttempts(1), host.StoreDeadLetters())
	n.broker.Double("orders", 1)
	n.broker.Deliver("orders", identified("1", "old").With("partition-key", "k"))
	n.broker.WaitVerdicts(t, "orders", 2)
	n.service.Wait()
	wantLedger(t, pool, "")

	_, err := n.journal.Admin().RequestReplay(t.Context(), journal.DeadLetterFilter{}, dlq.ReplayOptions{})
	succeed(t, err)
	waittest.Until(t, "the replay has committed", func() bool {
		var rows int
		return pool.QueryRow(t.Context(), "SELECT count(*) FROM ledger").Scan(&rows) == nil && rows == 1
	})
}
