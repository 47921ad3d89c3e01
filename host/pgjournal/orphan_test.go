// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func (n *node) awaitLogged(words ...string) {
	n.t.Helper()
	waittest.Count(n.t, fmt.Sprint("log lines with ", words), 1, func() int { return len(n.log.Lines(words...)) })
}

func TestRetriesOfARenamedSubscriptionAreLoggedWhenItsLastReplicaLeavesAndMoveInOrder(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	rules := []host.Rule{host.ByKey(), host.KeepOrder(), host.Workers(4), inAnHour()}
	keyed := func(i int) hosttest.Message { return hosttest.Text(fmt.Sprint(i)).With("partition-key", "k") }
	old := newNode(t, pool).start(func(context.Context, *rawMessage) error { return errRefused }, rules...)
	var want []string
	for i := range 20 {
		old.broker.Deliver("orders", keyed(i))
		want = append(want, fmt.Sprint(i))
	}
	old.broker.WaitVerdicts(t, "orders", 20)

	var seen calls
	n := newNode(t, pool)
	n.broker.Source("orders-v2", hosttest.Session())
	host.Handle(n.bus.Subscription("orders-v2"), func(_ context.Context, m *rawMessage) error { seen.add("%s", m.Value); return nil }, rules...)
	n.start(nil)
	a := n.journal.Admin().(admin)
	from, to := core.Destination{Endpoint: "bus", Name: "orders"}, core.Destination{Endpoint: "bus", Name: "orders-v2"}
	if _, err := a.Move(ctx, from, to); !errors.Is(err, fs.ErrInvalid) || len(n.log.Lines("retries move")) > 0 {
		t.Fatalf("got %v while the old replica runs, want a refusal and no warning", err)
	}

	succeed(t, old.service.Stop())
	n.awaitLogged("subscription=orders ", "count=20", "longshore retries move")
	if moved, err := a.Move(ctx, from, to); err != nil || moved.Retries != 20 {
		t.Fatalf("got %+v, %v, want 20 moved retries", moved, err)
	}
	n.broker.Deliver("orders-v2", keyed(20))
	n.broker.WaitVerdicts(t, "orders-v2", 1)
	_, err := a.RunNow(ctx, journal.Filter{})
	succeed(t, err)
	seen.await(t, append(want, "20")...)
}

func TestMistypedOutboxMessagesAreReportedAndPublishedInOrderOnceMoved(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	n := newNode(t, pool).start(nil)
	a, typo := n.journal.Admin().(admin), open(t, pool, "shpo")
	store := func(j *Journal, endpoint, name string, payloads ...string) {
		for _, p := range payloads {
			succeed(t, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
				return host.PublishTx(ctx, j.Tx(tx), core.Destination{Endpoint: endpoint, Name: name}, []byte(p))
			}))
		}
	}
	store(n.journal, "bsu", "events", "1", "2")
	store(n.journal, "bsu", "evnets", "3", "4")
	store(n.journal, "bsu", "junk", "x")
	store(typo, "bus", "events", "5", "6")
	n.awaitLogged("outbox", "endpoint=bsu", "longshore retries move")
	wantBacklogs := func(want string) {
		t.Helper()
		backlogs, err := a.OutboxBacklogs(ctx)
		got := ""
		for _, b := range backlogs {
			got += fmt.Sprintf("%s %s %d unknown=%t served=%t:", b.Service, b.Endpoint, b.Messages, b.UnknownService, b.Served)
			for _, d := range b.Destinations {
				got += fmt.Sprintf(" %s %d %s;", d.Name, d.Messages, d.Preview)
			}
		}
		if err != nil || got != want {
			t.Fatalf("got %q, %v, want %q", got, err, want)
		}
	}
	wantBacklogs("shop bsu 5 unknown=false served=false: events 2 1; evnets 2 3; junk 1 x;shpo bus 2 unknown=true served=false: events 2 5;")

	if _, err := typo.Admin().(admin).DeleteOutbox(ctx, operator.OutboxFilter{Service: "shop"}); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("got %v for the outbox of another running service, want a refusal", err)
	}
	junk := operator.OutboxFilter{Endpoint: "bsu", Destination: "junk"}
	_, lastID, err := a.CountOutbox(ctx, junk)
	succeed(t, err)
	store(n.journal, "bsu", "junk", "later")
	junk.LastID = lastID
	if deleted, err := a.DeleteOutbox(ctx, junk); err != nil || deleted != 1 {
		t.Errorf("deleted %d, %v, want only the message that was counted", deleted, err)
	}
	for _, move := range []struct {
		from operator.OutboxFilter
		to   core.Destination
		want int
	}{
		{operator.OutboxFilter{Endpoint: "bsu", Destination: "evnets"}, core.Destination{Name: "events"}, 2},
		{operator.OutboxFilter{Endpoint: "bsu"}, core.Destination{Endpoint: "bus"}, 5},
		{operator.OutboxFilter{Service: "shpo"}, core.Destination{}, 2},
	} {
		if moved, err := a.RenameOutbox(ctx, move.from, move.to); err != nil || moved != move.want {
			t.Fatalf("moved %d, %v from %+v, want %d", moved, err, move.from, move.want)
		}
	}
	n.awaitPublished("events", "1", "2", "3", "4", "5", "6")
	n.awaitPublished("junk", "later")
}
