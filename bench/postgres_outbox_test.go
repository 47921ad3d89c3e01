// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// BenchmarkPostgresOutbox commits transactions with one business row and one message or River job.
// Nothing consumes them while the rate is measured. The latency comes from 100 commits at random
// times, five a second. For longshore it includes the relay and the broker (PostgreSQL or Mosquitto).
func BenchmarkPostgresOutbox(b *testing.B) {
	pg := newPGServer(b)
	for _, clients := range []int{1, 16} {
		url := func(s *sample) string { return withConnections(pg.reset(s), clients) }
		compare(b, fmt.Sprintf("commit-%d-clients", clients), 2000+250*clients,
			variant{"default", func(s *sample) { commitOrders(s, url(s), clients) }},
			variant{"river", func(s *sample) { pg.river(s, url(s), fmt.Sprint("-workers=", clients), "insert") }})
	}

	broker := mosquitto.Start(b, mosquitto.Config{Quiet: true, Lines: []string{"set_tcp_nodelay true"}})
	gap := shortened(200 * time.Millisecond)
	compareOnce(b, "latency", 100,
		variant{"default", func(s *sample) {
			url := pg.reset(s)
			commitToHandler(s, url, gap, "postgres", map[string]any{"url": url}, host.Options(map[string]any{"group": "orders"}))
		}},
		variant{"mqtt", func(s *sample) { commitToHandler(s, pg.reset(s), gap, "mqtt", mqttCase{url: broker.URL()}.settings()) }},
		variant{"river", func(s *sample) {
			pg.river(s, pg.reset(s), fmt.Sprint("-workers=", riverWorkers), fmt.Sprint("-delay=", gap), "latency")
		}})
}

// measureCount measures the rate at which count rises to s.n. The first tenth is warm-up.
func (s *sample) measureCount(what string, count func() int) {
	s.await(what, func() bool { return count() >= s.n/10 })
	report, first := s.span(measuredPIDs()), count()
	s.await(what, func() bool { return count() >= s.n })
	report(s.n - first)
}

func (s *sample) order() (o source.Order) {
	s.check(json.Unmarshal(payload, &o))
	return o
}

// commitOrder inserts a business row and an outgoing message in one transaction.
func commitOrder(ctx context.Context, pool *pgxpool.Pool, j *pgjournal.Journal, o source.Order, committing func()) error {
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, insertRow, o.Customer, o.Amount); err != nil {
			return err
		}
		defer committing()
		return host.PublishTx(ctx, j.Tx(tx), core.Destination{Endpoint: "bench", Name: "orders"}, o)
	})
}

// commitOrders measures the commit rate of outbox transactions, with no relay running.
func commitOrders(s *sample, url string, clients int) {
	pool := postgres.Pool(s, url)
	j, o := s.pgJournal(pool), s.order()
	commit := func(n int) {
		var running sync.WaitGroup
		var next atomic.Int64
		for range clients {
			running.Go(func() {
				for int(next.Add(1)) <= n {
					if err := commitOrder(s.ctx, pool, j, o, func() {}); err != nil {
						s.abort(err)
					}
				}
			})
		}
		running.Wait()
		s.check(context.Cause(s.ctx))
	}
	commit(s.n / 10) // warm-up
	report := s.span(measuredPIDs())
	commit(s.n)
	report(s.n)
}

// commitToHandler measures the time from the start of a commit, through the relay and the
// broker, to a handler. Commits happen at random times, gap apart on average.
func commitToHandler(s *sample, url string, gap time.Duration, transport string, settings map[string]any, opts ...host.SubscriptionOption) {
	pool := postgres.Pool(s, url)
	j, o := s.pgJournal(pool), s.order()
	var sent sync.Map
	svc, delays := s.service(s.plugin(transport), settings, host.WithJournal(j)), make(chan time.Duration, s.n)
	host.Handle(svc.endpoint.Subscription("orders", opts...), func(_ context.Context, m *host.Message[source.Order]) error {
		if at, ok := sent.LoadAndDelete(m.Value.Customer); ok {
			delays <- time.Since(at.(time.Time))
		}
		return nil
	})
	s.fillOutbox(pool, j, 1, "warm-up")
	svc.start()
	s.await("the relay", func() bool { return svc.published() > 0 })
	for o.Customer = range s.n {
		time.Sleep(time.Duration(rand.ExpFloat64() * float64(gap)))
		s.check(commitOrder(s.ctx, pool, j, o, func() { sent.Store(o.Customer, time.Now()) }))
	}
	s.await("the messages", func() bool { return len(delays) == s.n })
	all := make([]time.Duration, s.n)
	for i := range all {
		all[i] = <-delays
	}
	s.reportDelays(all)
}
