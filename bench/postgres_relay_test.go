// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

// relayRoundTrip is the simulated round-trip time to the database and to the broker.
const relayRoundTrip = time.Millisecond

// BenchmarkPostgresRelay measures how fast a backlog in the outbox is published to one destination.
func BenchmarkPostgresRelay(b *testing.B) {
	const serial, pipelined = 700, 30 // the pipelined variants are faster, so they send 30 times as many messages
	pg := newPGServer(b)
	for _, server := range []struct {
		transport string
		setup     daemon.Setup
	}{{"nats", natsbroker.Config{}.Setup}, {"rabbitmq", rabbitmqbroker.Config{}.Setup}} {
		b.Run("broker="+server.transport, func(b *testing.B) {
			url := distantURL(b, daemon.Start(b, server.setup).URL, relayRoundTrip)
			c := brokerCase{transport: server.transport, addressKey: "url", address: url}
			compare(b, c.transport, serial,
				variant{"default", c.relay(pg, 1)},
				variant{"tuned-by-key", c.relay(pg, pipelined, host.WithOutboxOrderByKey())})
		})
	}
	b.Run("broker=kafka", func(b *testing.B) {
		c := brokerCase{transport: "kafka", addressKey: "brokers", address: distantKafka(b, relayRoundTrip)}
		compare(b, c.transport, serial,
			variant{"default", c.relay(pg, pipelined)},
			variant{"one-in-flight", c.relay(pg, 1, host.WithPublishWindow(4, 1<<20))}) // the relay may use a quarter of the publish window, so 4 allows one message
	})
}

// relay returns a variant that measures how fast the outbox publishes a backlog of times*s.n messages.
func (c brokerCase) relay(pg pgServer, times int, opts ...host.Option) func(*sample) {
	return func(s *sample) {
		s.n *= times
		url := pg.reset(s)
		near := postgres.Pool(s, url)
		s.fillOutbox(near, s.pgJournal(near), s.n, rand.Text())
		j := s.pgJournal(postgres.Pool(s, distantURL(s.B, url, relayRoundTrip)))
		svc := s.service(s.plugin(c.transport), c.settings(), append(opts, host.WithJournal(j))...)
		svc.start()
		s.measureCount("the relay", svc.published)
	}
}

func (s *sample) fillOutbox(pool *pgxpool.Pool, j *pgjournal.Journal, n int, destination string) {
	s.check(pgx.BeginFunc(s.ctx, pool, func(tx pgx.Tx) (err error) {
		for i := 0; i < n && err == nil; i++ {
			order, key := workload.Message(i)
			err = host.PublishTx(s.ctx, j.Tx(tx), core.Destination{Endpoint: "bench", Name: destination}, order, host.WithKey(key))
		}
		return err
	}))
}

func (s *service) published() int { return int(s.host.Health().Endpoints[0].Published.Confirmed) }
