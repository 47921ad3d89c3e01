// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
)

const productionRoundTrip = time.Millisecond

// BenchmarkProduction measures the path from a business transaction through the outbox and Kafka
// to an inbox, in key order.
//
// Kafka has 32 partitions, and the handler does one insert. Each side has 16 connections for the
// clients and 16 for the inbox, and polls its outbox every 40 ms. watermill uses prepared
// statements, and deletes no outbox rows. After a warm-up, 3,200 orders are timed, or a third as
// many with one forwarder. A query then checks that each took effect once and in order.
func BenchmarkProduction(b *testing.B) {
	c := productionCase{pg: newPGServer(b), kafka: distantKafka(b, productionRoundTrip)}
	compare(b, "outbox-kafka-inbox", 4000,
		variant{"default", c.runLongshore},
		variant{"watermill", func(s *sample) {
			s.n = max(s.n/3, minMessages) // fewer messages, so that the sample takes about as long as the others
			c.run(s, s.watermillProgram())
		}},
		variant{"watermill-16-forwarders", func(s *sample) { c.run(s, s.watermillProgram(), "-forwarders=16") }})
}

// BenchmarkTutorial is BenchmarkProduction with PostgreSQL as the only server, on loopback. longshore
// has default settings.
//
// River inserts each job in the business transaction, and completes it in the handler's. It has the
// same two pools, and a third for itself. It prefetches with 2,000 workers, fetches every 20 ms, plans
// its completions once, and has no job timeout and no log. Its free version cannot keep key order, and
// it deletes no finished jobs during a sample.
func BenchmarkTutorial(b *testing.B) {
	pg := newPGServer(b)
	compare(b, "outbox-postgres-inbox", 10_000,
		variant{"default", func(s *sample) {
			s.runShop(pg.reset(s), 0, true, func(url string) *consumerProgram {
				return s.startConsumer(programtest.Path(s, "./bench/production"), "-n", fmt.Sprint(s.n), "-database", url, "-plugin", s.plugin("postgres").Path)
			})
		}},
		variant{"river-tuned", func(s *sample) {
			s.runShop(pg.reset(s), 0, false, func(url string) *consumerProgram {
				return s.startConsumer(s.riverProgram(), "-n", fmt.Sprint(s.n), "-url", url, "-workers=2000", "-cooldown=20ms", "shop")
			})
		}})
}

// distantKafka starts a broker behind a delaying proxy, and returns the proxy's address. The broker
// must advertise that address, or clients would bypass the proxy after their first request.
func distantKafka(b *testing.B, roundTrip time.Duration) string {
	proxy := listen(b)
	address := proxy.Addr().String()
	// Config.Load stays off, which disables the JVM's optimizing compiler. It would take CPU from these short samples.
	// Spare partitions keep watermill's pool busy although keys are spread unevenly.
	config := kafkabroker.Config{Partitions: 2 * workload.Connections, Properties: []string{"advertised.listeners=PLAIN://" + address}}
	daemon.Start(b, func(server *daemon.Server) error {
		if err := config.Setup(server); err != nil {
			return err
		}
		delayingProxy(b, proxy, server.URL, roundTrip/2)
		return nil
	})
	return address
}

type productionCase struct {
	pg    pgServer
	kafka string
}

func (c productionCase) runLongshore(s *sample) {
	c.run(s, programtest.Path(s, "./bench/production"), "-plugin", s.plugin("kafka").Path)
}

func (c productionCase) run(s *sample, program string, args ...string) {
	topic := realisticCase{transport: "kafka", addressKey: "brokers", url: c.kafka}.newTopic(s)
	s.runShop(c.pg.reset(s), productionRoundTrip, true, func(url string) *consumerProgram {
		return s.startConsumer(program, append(args, "-n", fmt.Sprint(s.n), "-database", url, "-url", c.kafka, "-topic", topic)...)
	})
}

// runShop measures a program that places and ships orders, as workload.Production describes.
func (s *sample) runShop(url string, roundTrip time.Duration, ordered bool, start func(url string) *consumerProgram) {
	db := postgres.Pool(s, url)
	_, err := db.Exec(s.ctx, "CREATE TABLE shipments (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, customer integer, number integer)")
	s.check(err)
	if roundTrip > 0 {
		url = distantURL(s.B, url, roundTrip)
	}
	p := start(withConnections(url, workload.Connections))
	p.await(workload.Warm)
	report := s.span(withPlugins(p.pid))
	p.await(workload.Measured)
	report(s.n - s.n/5)
	s.reportMemory(p.pid)
	s.checkShipments(db, ordered)
}

// checkShipments checks that every order shipped exactly once and, if ordered, in order per customer.
func (s *sample) checkShipments(db *pgxpool.Pool, ordered bool) {
	const query = `SELECT count(*), count(DISTINCT number), count(*) FILTER (WHERE number < previous)
		FROM (SELECT number, lag(number) OVER (PARTITION BY customer ORDER BY id) AS previous FROM shipments) shipped`
	var shipments, orders, overtaken int
	s.await("the last commits", func() bool {
		s.check(db.QueryRow(s.ctx, query).Scan(&shipments, &orders, &overtaken))
		return orders >= s.n
	})
	if shipments != s.n || ordered && overtaken > 0 {
		s.Fatalf("got %d shipments with %d out of order, want %d in order", shipments, overtaken, s.n)
	}
}
