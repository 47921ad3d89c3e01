// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// startWithBatches starts the node with a batch handler whose messages have one attempt each.
func (n *node) startWithBatches(each host.Handler[[]byte], size int) {
	host.HandleBatch(n.bus.Subscription("orders"), size, time.Second, func(ctx context.Context, ms []*rawMessage) (errs []error) {
		for _, m := range ms {
			errs = append(errs, each(ctx, m))
		}
		return errs
	}, host.Inbox(), host.Forward(n.bus.To("done")), host.MaxAttempts(1), host.DeadLetterTo(n.bus.To("dead")))
	n.start(nil)
}

func (n *node) deliverBatch(payloads ...string) {
	for _, p := range payloads {
		n.broker.Deliver("orders", identified(p, p))
	}
}

func TestInboxBatchFindsTheMessageThatBreaksItsTransaction(t *testing.T) {
	t.Parallel()
	for name, statement := range map[string]string{
		"failed statement": "SELECT 1/0",
		"failed commit":    "INSERT INTO ledger VALUES ('bad')",
		"lost connection":  "SELECT pg_terminate_backend(pg_backend_pid())",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			pool := newLedger(t)
			execute(t, pool, "ALTER TABLE ledger ADD UNIQUE (entry) DEFERRABLE INITIALLY DEFERRED")
			n := newNode(t, pool)
			n.startWithBatches(func(ctx context.Context, m *rawMessage) error {
				if err := book(ctx, m); err != nil || string(m.Value) != "bad" {
					return err
				}
				return errorOf(InboxTx(ctx).Exec(ctx, statement))
			}, 5)
			n.deliverBatch("a", "bad", "c", "a", "d")
			n.awaitPublished("dead", "bad")
			waittest.Count(t, "forwards", 3, func() int { return len(n.published("done")) })
			wantLedger(t, pool, "a c d")
		})
	}
}

func TestOverlappingInboxBatchesDoNotDeadlock(t *testing.T) {
	t.Parallel()
	pool := newLedger(t)
	a, b := newNode(t, pool), newNode(t, pool)
	a.startWithBatches(book, 3) // start the nodes first, because a batch waits only 3 seconds for a locked inbox row
	b.startWithBatches(book, 3)
	middle, handler := beginMarked(t, newNode(t, pool).start(nil).journal, `"bus" "orders" id 2`)
	a.deliverBatch("1", "2", "3")
	b.deliverBatch("3", "2", "1")
	var waiting, behindMiddle int
	waittest.Until(t, "both batches wait", func() bool {
		succeed(t, pool.QueryRow(t.Context(), `SELECT count(*), count(*) FILTER (WHERE $1 = ANY(pg_blocking_pids(pid))) FROM pg_stat_activity
			WHERE datname = current_database() AND wait_event = 'transactionid' AND query LIKE 'INSERT INTO longshore.inbox%'`,
			handler.Conn().PgConn().PID()).Scan(&waiting, &behindMiddle))
		return waiting == 2
	})
	if behindMiddle != 1 {
		t.Error("each batch holds a mark that the other needs")
	}
	middle.Rollback()
	a.awaitAcked(3)
	b.awaitAcked(3)
	wantLedger(t, pool, "1 2 3")
}
