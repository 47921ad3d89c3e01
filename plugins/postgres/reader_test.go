// SPDX-License-Identifier: Apache-2.0

//go:build integration

package postgres_test

import (
	"strings"
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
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

func TestMessagesArriveAfterTheListenerHasFailed(t *testing.T) {
	f := newFixture(t)
	sub := f.subscribe(f.connect(), options{Group: "g"})
	f.awaitRows("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'LISTEN%'", "(t)")
	f.produce("1")
	sub.expect("1")
}
