// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
)

// BenchmarkKeyOrder runs package workload in key order on NATS, with the PostgreSQL journal and
// with SQLite. Proxies add the same round-trip time to the broker and to PostgreSQL.
func BenchmarkKeyOrder(b *testing.B) {
	broker := daemon.Start(b, natsbroker.Config{}.Setup).URL
	pg := newPGServer(b)
	for _, row := range []struct {
		name      string
		roundTrip time.Duration
		failures  float64
		messages  int
	}{
		{"1ms", time.Millisecond, 0, 50_000},
		{"10ms", 10 * time.Millisecond, 0, 35_000},
		{"1ms-failures", time.Millisecond, workload.Failures, 20_000},
	} {
		sqlite := realisticCase{
			transport: "nats", addressKey: "url", url: broker, consumerURL: distantURL(b, broker, row.roundTrip),
			keepOrder: true, failures: row.failures,
		}
		postgres := sqlite
		postgres.journal = func(s *sample) string { return distantURL(s.B, pg.reset(s), row.roundTrip) }
		compare(b, row.name, row.messages,
			variant{"default", postgres.backlog(postgres.longshore)},
			variant{"sqlite", sqlite.backlog(sqlite.longshore)})
	}
}
