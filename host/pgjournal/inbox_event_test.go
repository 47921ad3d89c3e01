// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// event returns a CloudEvent in binary mode. The handler writes its "entry" header to the ledger table.
func event(entry, data string, overrides ...string) hosttest.Message {
	m := hosttest.Text(data).With("entry", entry).With("ce_specversion", "1.0").With("ce_type", "t").With("ce_source", "/s").With("ce_id", "x")
	for _, header := range overrides {
		name, value, _ := strings.Cut(header, "=")
		m = m.With(name, value)
	}
	return m
}

func structuredEvent(entry, data string) hosttest.Message {
	return hosttest.Text(`{"specversion":"1.0","type":"t","source":"/s","id":"x","data":`+data+"}").With("entry", entry)
}

func bookEntry(ctx context.Context, m *rawMessage) error {
	return book(ctx, &rawMessage{Value: []byte(m.Header("entry"))})
}

// singleAndBatch holds two functions that register a handler for "orders", with Handle and with HandleBatch.
var singleAndBatch = map[string]func(*node, host.Handler[[]byte], ...host.Rule){
	"single": func(n *node, handler host.Handler[[]byte], rules ...host.Rule) {
		host.Handle(n.bus.Subscription("orders"), handler, rules...)
	},
	"batch": func(n *node, handler host.Handler[[]byte], rules ...host.Rule) {
		host.HandleBatch(n.bus.Subscription("orders"), 4, 50*time.Millisecond, func(ctx context.Context, ms []*rawMessage) (errs []error) {
			for _, m := range ms {
				errs = append(errs, handler(ctx, m))
			}
			return errs
		}, rules...)
	},
}

func TestInboxSkipsAnEventOnlyIfItsDataMatchesToo(t *testing.T) {
	t.Parallel()
	for kind, register := range singleAndBatch {
		for name, rules := range map[string][]host.Rule{"plain": {host.Inbox()}, "CloudEvents": {host.Inbox(), host.CloudEvents()}} {
			t.Run(kind+" "+name, func(t *testing.T) {
				t.Parallel()
				pool := newLedger(t)
				n := newNode(t, pool)
				register(n, bookEntry, rules...)
				n.start(nil).broker.Deliver("orders",
					event("a", `{"row": "<1>"}`), event("b", `{"row": 2}`), structuredEvent("c", `{"row":3}`),
					event("resent", `{"row": 2}`, "message-id=1"), structuredEvent("structured", `{"row":"\u003c1\u003e"}`), event("binary", `{"row": 3}`),
					event("d", `{"row": 2}`, "ce_source=/other"), event("e", `{"row": 2}`, "ce_id=other"),
					event("f", `{"row": 2}`, "ce_type=other"), event("g", `{"row": 2}`, "ce_subject=other"),
					event("h", "4", "content-type=text/plain"), event("i", " 4", "content-type=text/plain"),
					event("same-message-id", "5", "message-id=1"))
				n.service.Wait()
				wantLedger(t, pool, "a b c d e f g h i")
				if got := n.Health().Endpoints[0].Subscriptions[0].Duplicates; got != 4 {
					t.Errorf("counted %d duplicates, want 4", got)
				}
			})
		}
	}
}

// commitOldMarks inserts inbox rows for "orders" in the format of release 0885b0ed. That release wrote them
// even for events that it skipped.
func (n *node) commitOldMarks(marks ...string) {
	n.t.Helper()
	for _, mark := range marks {
		_, err := n.journal.db.pool.Exec(n.t.Context(), "INSERT INTO longshore.inbox VALUES ($1, 'shop', now() + interval '1 day')",
			n.journal.db.inboxMark([]byte(`"bus" "orders" `+mark)))
		succeed(n.t, err)
	}
}

// This test follows the recovery steps in the changelog.
func TestEventsThatAnEarlierReleaseSkippedCanBeRecovered(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	// Each call of read uses a new broker, so messages get the same positions again, as after a rewind.
	read := func(inbox host.Rule, messages ...hosttest.Message) {
		n := newNode(t, pool).start(bookEntry, inbox)
		n.broker.Deliver("orders", messages...)
		n.service.Wait()
		succeed(t, n.service.Stop())
	}
	topic := []hosttest.Message{event("applied", "1"), event("skipped", "2"), event("skipped-with-id", "3", "message-id=m")}
	position := func(n int) string { return fmt.Sprintf("transport %016x %d", n, n) }
	newNode(t, pool).commitOldMarks(`event "/s" "x"`, position(1), position(2), "id m")

	read(host.Inbox(), append(topic, event("new", "4"))...)
	wantLedger(t, pool, "new") // the skipped events are still skipped after a rewind; only the new event is applied

	recovering := host.Inbox(host.InboxID(func(m core.Message) string { return "recovered " + m.ID() }))
	for range 2 {
		read(recovering, topic...)
		wantLedger(t, pool, "applied new skipped skipped-with-id")
	}
}
