// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/stored"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// commit writes messages to the outbox in one transaction, without a host. Each has the form "destination:payload".
func commit(t *testing.T, j *Journal, messages ...string) {
	t.Helper()
	succeed(t, pgx.BeginFunc(t.Context(), j.db.inbox.Pool, func(tx pgx.Tx) (err error) {
		for _, m := range messages {
			name, payload, _ := strings.Cut(m, ":")
			err = errors.Join(err, host.PublishTx(t.Context(), j.Tx(tx), core.Destination{Endpoint: "bus", Name: name}, []byte(payload)))
		}
		return err
	}))
}

func (n *node) awaitPublished(name string, want ...string) {
	n.t.Helper()
	n.broker.WaitPublished(n.t, name, len(want))
	if got := n.published(name); !slices.Equal(got, want) {
		n.t.Errorf("%s got %q, want %q", name, got, want)
	}
}

func TestOutboxPublishesWhatCommitsAndNothingElse(t *testing.T) {
	t.Parallel()
	pool, ctx := newPool(t), t.Context()
	n := newNode(t, pool)
	events := host.To[int](n.Host, n.bus.To("events"))
	n.start(nil)
	db := stdlib.OpenDBFromPool(pool)
	defer db.Close()

	late, err := pool.Begin(ctx)
	succeed(t, err, events.PublishTx(ctx, n.journal.Tx(late), 1, host.WithHeader(core.IDHeader, "own")))
	defer late.Rollback(ctx)
	for value, end := range map[int]func(*sql.Tx) error{2: (*sql.Tx).Commit, 3: (*sql.Tx).Rollback} {
		tx, err := db.BeginTx(ctx, nil)
		succeed(t, err, events.PublishTx(ctx, n.journal.SQLTx(tx), value), end(tx))
	}
	n.awaitPublished("events", "2")
	succeed(t, late.Commit(ctx)) // this transaction has the lower row ID, but commits last
	n.service.Wait()
	n.awaitPublished("events", "2", "1")
	if got := n.broker.Published("events"); got[0].Header(core.IDHeader) == "" || got[1].Header(core.IDHeader) != "own" {
		t.Errorf("got %v, want a generated ID and then the producer's", got)
	}
}

func TestWritesToTheOutboxAreReportedToTheirOwnJournal(t *testing.T) {
	t.Parallel()
	j := newNode(t, newPool(t)).start(nil).journal
	writes := 0
	j.Shared().WatchOutbox("other", func() { writes++ })
	commit(t, j, "events:for the endpoint bus")
	tx, handler := beginMarked(t, j, "mark")
	succeed(t, host.PublishTx(t.Context(), j.Tx(handler), core.Destination{Endpoint: "other", Name: "events"}, 1))
	equal(t, writes, 1)
	succeed(t, tx.Commit(t.Context(), []stored.Outgoing{{Copy: host.Copy{To: core.Destination{Endpoint: "other"}}}}))
	equal(t, writes, 2)
}

func TestOutboxKeepsOrderThroughFailuresAndKeepsIDs(t *testing.T) {
	t.Parallel()
	n := newNode(t, newPool(t))
	var want []string
	for i := range shared.MaxLaneMessages + 10 {
		want = append(want, fmt.Sprint(i))
		commit(t, n.journal, "events:"+want[i], fmt.Sprintf("device/%d:x", i))
	}
	n.broker.FailPublishes("events", hosttest.Unavailable, 3)
	n.start(nil).awaitPublished("events", want...)
	for i := range want { // this test has more destinations than the relay reads from the outbox at once
		n.awaitPublished(fmt.Sprint("device/", i), "x")
	}

	n.broker.FailPublishes("twice", hosttest.StoredUnanswered, 1)
	commit(t, n.journal, "twice:a", "twice:b")
	n.broker.WaitPublished(t, "twice", 1)
	n.broker.Crash(t, "bus")
	n.awaitPublished("twice", "a", "a", "b")
	if got := n.broker.Published("twice"); got[0].Header(core.IDHeader) != got[1].Header(core.IDHeader) || got[1].Header(core.IDHeader) == got[2].Header(core.IDHeader) {
		t.Errorf("got %v, want one ID for each message", got)
	}
}

func TestOnlyParkedAndDelayedMessagesAreOvertaken(t *testing.T) {
	t.Parallel()
	pool, ctx := newPool(t), t.Context()
	n := newNode(t, pool)
	succeed(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		return host.PublishTx(ctx, n.journal.Tx(tx), n.bus.To("events"), []byte("delayed"), host.WithDelay(time.Hour))
	}))
	commit(t, n.journal, "events:damaged")
	_, err := pool.Exec(ctx, "UPDATE longshore.outbox SET message = message || 'x' WHERE due IS NULL")
	succeed(t, err)
	commit(t, n.journal, "events:refused", "events:fine")
	n.broker.FailPublishes("events", hosttest.Refused, 1)
	n.start(nil).broker.WaitPublished(t, "events", 1)

	admin := n.journal.Admin()
	var kept []journal.Entry
	waittest.Until(t, "the damaged and refused messages are stored", func() bool {
		kept, _ = admin.List(ctx, journal.Filter{}, "", 9)
		return len(kept) == 2
	})
	if kept[0].State != journal.StateParked || !strings.Contains(kept[0].Reason, "damaged") {
		t.Errorf("got %+v, want the damaged message parked", kept)
	}
	scheduled := must(admin.List(ctx, journal.Filter{State: journal.StateScheduled}, "", 9))
	if len(scheduled) != 1 || string(scheduled[0].Copy.Message.Payload) != "delayed" {
		t.Errorf("got %+v, want the delayed message scheduled", scheduled)
	}
	_, err = admin.RunNow(ctx, journal.Filter{IDs: []string{kept[1].ID}})
	succeed(t, err)
	n.awaitPublished("events", "fine", "refused")
}

func TestRelayMovesToAReplicaThatIsConnected(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	a := newNode(t, pool, host.WithPublishLimit(time.Second))
	commit(t, a.journal, "events:1")
	a.start(nil).awaitPublished("events", "1")
	b := newNode(t, pool).start(nil)
	commit(t, b.journal, "events:2")
	a.awaitPublished("events", "1", "2")
	a.until("the outbox is empty", func(h host.Health) bool { return h.Outbox == 0 })
	a.broker.Down()
	commit(t, a.journal, "events:3", "events:4")
	b.awaitPublished("events", "3", "4")
}

func TestOutboxForAnUnknownEndpointIsOrphaned(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	n := newNode(t, pool).start(nil)
	succeed(t, pgx.BeginFunc(t.Context(), pool, func(tx pgx.Tx) error {
		return host.PublishTx(t.Context(), n.journal.Tx(tx), core.Destination{Endpoint: "b\x00s", Name: strings.Repeat("n", 200)}, 1)
	}))
	n.until("the message is counted as orphaned", func(h host.Health) bool { return h.Orphaned == 1 && h.Outbox == 0 })
}
