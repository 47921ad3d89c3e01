// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

func TestMessagesInTheLanesOfKeysAreCountedAndMovedByDestination(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	ctx, n := t.Context(), newNode(t, pool, host.WithOutboxOrderAcrossNames())
	a, stuck := n.journal.Admin().(admin), n.bus.To(strings.Repeat("long", 50))
	older := &node{t: t, journal: open(t, pool, n.journal.db.service)}
	api := &node{t: t, journal: open(t, pool, n.journal.db.service, WithOutboxOrderAcrossNames())}
	older.store(stuck, "old", host.WithKey("a"))
	api.store(stuck, "a1", host.WithKey("a"))
	n.store(n.bus.To("events"), "a2", host.WithKey("a"))
	n.store(stuck, "b1", host.WithKey("b"))
	n.store(n.bus.To("events"), "c1", host.WithKey("c"))
	n.broker.FailPublishes(stuck.Name, hosttest.Unavailable, hosttest.Always)
	n.start(nil)
	n.wantOutbox("old", "a1", "a2", "b1")

	backlogs, err := a.OutboxBacklogs(ctx)
	succeed(t, err)
	var counts []string
	for _, d := range backlogs[0].Destinations {
		counts = append(counts, fmt.Sprintf("%.6s: %d from %s", d.Name, d.Messages, d.Preview))
	}
	if got, want := strings.Join(counts, ", "), "longlo: 3 from old, events: 1 from a2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	move := func(from, to string, want int) {
		t.Helper()
		got, err := a.RenameOutbox(ctx, operator.OutboxFilter{Endpoint: "bus", Destination: from}, n.bus.To(to))
		if got != want || err != nil {
			t.Fatalf("moved %d messages to %s with %v, want %d", got, to, err, want)
		}
	}
	move("events", "later", 1)
	n.store(n.bus.To("later"), "unrelated")
	n.awaitPublished("later", "unrelated") // a2 still waits for a1, which has the same key
	move(stuck.Name, "repaired", 3)
	n.awaitPublished("later", "unrelated", "a2")
}

func TestOnlyTheRelayDeletesFromTheOutbox(t *testing.T) {
	t.Parallel()
	n := newNode(t, newPool(t))
	n.store(core.Destination{Endpoint: "elsewhere", Name: "events"}, "waiting")
	store := n.start(nil).journal.Shared()
	lanes, _, err := store.ReadOutbox(t.Context(), "elsewhere", nil, 1)
	succeed(t, err)
	succeed(t, store.SettleOutbox(t.Context(), lanes[0]))
	n.wantOutbox("waiting")
}

func TestOutboxSendsDedupIDsExceptAfterARowOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	n := newNode(t, pool)
	to := n.bus.To("events")
	old := host.Copy{To: to, Message: core.Message{Payload: []byte("old")}}
	n.store(to, "before")
	_, err := pool.Exec(t.Context(), insertOutbox, n.journal.db.service, []byte(to.Endpoint), hash(to.Name), nil, stored.AppendCopy(nil, &old))
	succeed(t, err)
	n.store(to, "after")
	n.start(nil).awaitPublished(to.Name, "before", "old", "after")
	for i, m := range n.broker.Published(to.Name) {
		if (m.DedupID != "") != (i == 0) {
			t.Errorf("got the ID %q on message %d, want one only on the first", m.DedupID, i)
		}
	}
}
