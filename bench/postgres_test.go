// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

const (
	retryDelay = 10 * time.Millisecond
	// riverWorkers is the worker count in River's documentation. manyWorkers is the count in River's benchmark.
	riverWorkers, manyWorkers = 100, 2000
)

// BenchmarkPostgres measures retries in the PostgreSQL journal.
//
// Fail-once is timed from the first attempt until the last success is stored. longshore and River
// both retry after 10 ms. River's jobs are inserted beforehand, and not deleted in that time.
// The tuned River variant has a FetchCooldown of 1 ms and a FetchPollInterval of 20 ms.
func BenchmarkPostgres(b *testing.B) {
	pg := newPGServer(b)
	replicas := func(n, workers int) func(*sample) {
		return func(s *sample) {
			url, services := pg.reset(s), make([]*service, n)
			for i := range services {
				services[i] = s.replica(url)
			}
			failOnce(s, workers, services...)
		}
	}
	for _, workers := range []int{riverWorkers, manyWorkers} {
		river := func(s *sample, flags ...string) {
			pg.river(s, pg.reset(s), append(flags, fmt.Sprint("-workers=", workers), fmt.Sprint("-delay=", retryDelay), "fail-once")...)
		}
		compare(b, fmt.Sprintf("fail-once-%d-workers", workers), 20_000,
			variant{"default", replicas(1, workers)},
			variant{"sqlite", func(s *sample) { failOnce(s, workers, s.journaled()) }},
			variant{"river", func(s *sample) {
				s.n = min(s.n, s.n*workers/1000) // River fetches ten times a second, so its rate is proportional to its workers
				river(s)
			}},
			variant{"river-tuned", func(s *sample) { river(s, "-tuned") }})
	}
	compare(b, "replicas", 30_000, variant{"default", replicas(1, riverWorkers)}, variant{"3-replicas", replicas(3, riverWorkers)})

	// Every message has a different key, so no two messages share a database lookup.
	var next atomic.Int64
	ordered := handle[[]byte](source.Options{Size: payloadSize}, host.Workers(8), host.KeepOrder(),
		host.ByKeyFunc(func(core.Message) string { return strconv.FormatInt(next.Add(1), 10) }))
	compare(b, "keep-order", 200_000,
		variant{"default", func(s *sample) { ordered(s.replica(pg.reset(s))) }},
		variant{"sqlite", func(s *sample) { ordered(s.journaled()) }})

	compareOnce(b, "idle", 1,
		variant{"default", func(s *sample) { idleReplica(s, pg.reset(s), false) }},
		variant{"relay", func(s *sample) { idleReplica(s, pg.reset(s), true) }})

	// These cases run last, because autovacuum keeps working on their tables afterwards.
	compare(b, "claim", 100_000, variant{"default", pg.claim(1)}, variant{"10x-backlog", pg.claim(10)})
}

// failOnce fails each message once, and measures until every retry has succeeded and left the journal.
func failOnce(s *sample, workers int, replicas ...*service) {
	s.n -= s.n % len(replicas)
	var succeeded atomic.Int64
	begin := make(chan struct{})
	for _, svc := range replicas {
		sub := svc.endpoint.Subscription("orders", host.Options(source.Options{Count: s.n / len(replicas), Size: payloadSize, NoNacks: true}))
		host.Handle(sub, func(ctx context.Context, m *host.Message[source.Order]) error {
			if m.Attempt() > 1 {
				succeeded.Add(1)
				return nil
			}
			select {
			case <-begin:
			case <-ctx.Done():
			}
			return host.RetryAfter(retryDelay, nil)
		}, host.Workers(workers), host.LocalRetries())
		svc.start()
	}
	report := s.span(measuredPIDs())
	close(begin)
	s.await("every message to succeed", func() bool { return int(succeeded.Load()) >= s.n })
	s.await("the journal to be empty", func() bool {
		return slices.ContainsFunc(replicas, func(svc *service) bool { return svc.host.Health().Waiting == 0 })
	})
	report(s.n)
}

// idleReplica reports the load on the database from a replica without messages.
func idleReplica(s *sample, url string, relay bool) {
	var transactions acquireCounter
	pool := s.countedPool(url, &transactions)
	j := s.pgJournal(pool)
	if relay { // a service starts polling its outbox only after the outbox has contained a message
		s.fillOutbox(pool, j, 1, "orders")
	}
	svc := s.synthetic(host.WithJournal(j))
	svc.consume("orders")
	s.await("the relay", func() bool { return !relay || svc.published() > 0 })
	period, before, cpu := shortened(3*time.Second), transactions.Load(), serverCPU()
	time.Sleep(period)
	s.ReportMetric(float64(transactions.Load()-before)/period.Seconds(), "tx/s")
	s.ReportMetric(float64(serverCPU()-cpu)/period.Seconds(), "postgres-cpu-ns/s")
}

func (s *sample) countedPool(url string, transactions *acquireCounter) *pgxpool.Pool {
	config, err := pgxpool.ParseConfig(url)
	s.check(err)
	config.ConnConfig.Tracer = transactions
	pool, err := pgxpool.NewWithConfig(s.ctx, config)
	s.check(err)
	s.Cleanup(pool.Close)
	return pool
}

// acquireCounter counts how often a pool lends a connection. The journal takes one for each transaction.
type acquireCounter struct {
	multitracer.Tracer
	atomic.Int64
}

func (c *acquireCounter) TraceAcquireEnd(context.Context, *pgxpool.Pool, pgxpool.TraceAcquireEndData) {
	c.Add(1)
}

// claim measures the time that a replica takes to claim 100 retries out of times*s.n due ones. The
// rounds share one backlog, so claimed entries are replaced with new ones.
func (pg pgServer) claim(times int) func(*sample) {
	const batch = 100
	var url string
	return func(s *sample) {
		fresh := url == ""
		if fresh {
			url = pg.Database(s)
		}
		j := s.pgJournal(postgres.Pool(s, url))
		write := func(add int, remove []string) {
			entries := make([]localretry.Entry, add)
			for i := range entries {
				entries[i] = localretry.Entry{
					Endpoint: "bench", Subscription: "orders", Message: core.Message{Payload: payload},
					Due: time.Now().Add(-time.Second - rand.N(time.Hour)), Attempts: 1,
				}
			}
			s.check(j.WriteLocal(s.ctx, localretry.Batch{Add: entries, Remove: remove}))
		}
		for left := times * s.n; fresh && left > 0; left -= 5000 {
			write(min(left, 5000), nil)
		}
		costs := make([]time.Duration, max(s.n/500, 1))
		for i := range costs {
			start := time.Now()
			_, err := j.LocalStats(s.ctx)
			s.check(err)
			entries, err := j.ClaimLocal(s.ctx, localretry.Claim{Endpoint: "bench", Subscription: "orders", Now: start, Messages: batch, Bytes: math.MaxInt32})
			s.check(err)
			costs[i] = time.Since(start)
			if len(entries) != min(batch, times*s.n) {
				s.Fatalf("claimed %d entries, want %d", len(entries), batch)
			}
			var ids []string
			for i := range entries {
				ids = append(ids, entries[i].ID)
			}
			write(len(ids), ids)
		}
		s.reportDelays(costs)
	}
}
