// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/postgres"
)

func TestLargeMessagesStayWithinTheByteWindowWithoutUsingAttempts(t *testing.T) {
	t.Parallel()
	const count, size = 10, 100_000
	large := strings.Repeat("x", size) // the server can compress it
	for name, m := range map[string]pluginapi.Outgoing{"payload": message(large), "header": servicetest.Message("t", "", "h", large)} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			conn := f.connect()
			for range count {
				f.publish(conn, m)
			}
			sub := f.subscribe(conn, options{Group: "g", Lease: longLease})
			for got := 0; got < count; {
				deliveries := sub.receive(pluginapi.Room{Messages: 1000, Bytes: 2*size - 100}).Deliveries
				if leases := value[int](f.db, "SELECT count(lease) FROM deliveries"); leases > 2 {
					t.Fatalf("%d messages are leased, with room for 2", leases)
				}
				for _, d := range deliveries {
					if d.Attempt != 1 {
						t.Errorf("got attempt %d, want 1", d.Attempt)
					}
				}
				sub.ack(deliveries)
				got += len(deliveries)
			}
		})
	}
}

func TestShutdownRefundsTheAttemptsOfUnstartedMessagesOnly(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	f.produce("left", "unstarted")
	sub.Subscription.(pluginapi.Releaser).Release([]any{sub.take(2)[0].Handle})
	sub.Subscription.(pluginapi.Finisher).Finish(t.Context(), nil)
	f.db.expectRows("SELECT attempt, lease FROM deliveries ORDER BY message_id", "(1,) (0,)")
}

func TestDeletedMessageDoesNotComeBackOrBlockOthers(t *testing.T) {
	f := newFixture(t)
	q := newQueue(f.db, "t")
	q.publish(1, []string{"k", "k"}, 0)
	q.claim(true, 1, 0)
	f.db.exec("DELETE FROM messages WHERE payload = '1'")
	sub := f.subscribe(f.connect(), options{Group: "g"})
	sub.ack(sub.expect("2"))
	f.db.expectRows("SELECT (SELECT count(*) FROM deliveries WHERE message_id > 0), admitted FROM cursors", "(0,0)")
}

func TestLeasedMessagesAreFoundAfterTheTableIsRewritten(t *testing.T) {
	q := newQueue(newFixture(t).db, "t")
	q.publish(1, []string{"a", "b", "c"}, 0)
	all, _ := q.claim(true, 3, 0)
	q.settle(acks(all[:1])...)
	q.exec("VACUUM FULL messages")
	q.expectDrained(3, "[2 3]")
	q.expectRows("SELECT count(*) FROM messages", "(0)")
}

func TestLargeBacklogIsEstimated(t *testing.T) {
	f := emptyFixture(t)
	f.db.exec(strings.Replace(postgres.MigrationSQL(), "max_counted CONSTANT integer := 100000", "max_counted CONSTANT integer := 100", 1))
	q := newQueue(f.db, "t")
	q.exec("SELECT publish('t', 'x'), publish('other', 'x') FROM generate_series(1, 1000)")
	q.expectRows(fmt.Sprintf("SELECT unread FROM backlog(%d)", q.group), "(1005)")
}

func TestMessagesArriveAfterTheListenerHasFailed(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	f.awaitRows("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'", "(t)")
	f.produce("1")
	sub.expect("1")
}
