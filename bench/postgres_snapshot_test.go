// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// BenchmarkPostgresSnapshot relays messages with and without a snapshot that another session holds,
// as a backup does. After 1,000,000 messages, it measures the rate of 100,000 more, and then the idle load.
func BenchmarkPostgresSnapshot(b *testing.B) {
	pg := newPGServer(b)
	compareOnce(b, "outbox", 1_000_000,
		variant{"default", func(s *sample) { relayThenIdle(s, pg.reset(s)) }},
		variant{"held-snapshot", func(s *sample) {
			url := pg.reset(s)
			s.holdSnapshot(url)
			relayThenIdle(s, url)
		}})
}

// holdSnapshot keeps vacuum from removing rows until the sample ends.
func (s *sample) holdSnapshot(url string) {
	backup, err := postgres.Pool(s, url).BeginTx(s.ctx, pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	s.check(err)
	s.Cleanup(func() { s.check(backup.Rollback(context.Background())) })
	_, err = backup.Exec(s.ctx, "SELECT FROM orders")
	s.check(err)
}

// relayThenIdle measures the outbox relay's rate, and then its idle load. It refills the outbox by copying
// rows in SQL, because publishing from Go would be slower than the relay.
func relayThenIdle(s *sample, url string) {
	const batch, backlog = 1000, 10_000
	pool := postgres.Pool(s, url)
	j := s.pgJournal(pool)
	s.fillOutbox(pool, j, batch, "orders")
	_, err := pool.Exec(s.ctx, "CREATE TABLE batch AS SELECT service, endpoint, lane, message FROM longshore.outbox")
	s.check(err)
	svc, added := s.synthetic(host.WithJournal(j), host.WithOutboxOrderByKey()), batch
	svc.start()
	relay := func(n int) (relayed int) {
		first := added
		for ; added < first+n; added += batch {
			s.await("room in the outbox", func() bool { return added-svc.published() < backlog })
			_, err := pool.Exec(s.ctx, "INSERT INTO longshore.outbox (service, endpoint, lane, message) TABLE batch")
			s.check(err)
		}
		s.await("the relay", func() bool { return svc.published() >= added })
		return added - first
	}
	relay(s.n)
	report := s.span(measuredPIDs())
	report(relay(s.n / 10))

	for _, housekeeping := range []string{"VACUUM ANALYZE longshore.outbox", "CHECKPOINT"} { // run now, to keep them out of the idle measurement
		_, err = pool.Exec(s.ctx, housekeeping)
		s.check(err)
	}
	period, cpu := shortened(5*time.Second), serverCPU()
	time.Sleep(period)
	s.ReportMetric(float64(serverCPU()-cpu)/period.Seconds(), "postgres-cpu-ns/s")
}
