// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

// Each count makes a sample of about five seconds. Its first fifth is warm-up, which must cover the
// 40 or so messages during which longshore's window grows.
const (
	oneWorkerBacklog   = 500
	manyWorkersBacklog = 1500
	trickleMessages    = 225
)

const (
	ordinaryWork = 10 * time.Millisecond
	tricklePace  = time.Second / 45
)

// BenchmarkOrdinary measures the cost of a message when the load is too light to fill batches. It runs
// package workload with default settings and no failures. The cases are a backlog for one worker of
// 10 ms, a backlog for 16 workers of 50 ms, and a steady trickle of 45 messages a second for one
// worker of 10 ms. The last two run only on PostgreSQL.
//
// A backlog is measured without its first and last fifth. Only the trickle reports waits, and there
// the server's CPU and the commits include publishing, which takes one commit a message. Commits
// count only transactions that write.
//
// longshore runs as package service. Its journal is in the same database on PostgreSQL, and in SQLite
// elsewhere. In the case without notifications, its transport connects through PgBouncer, whose CPU
// is not counted.
//
// River has no default number of workers. It gets the 100 of its examples, and a semaphore limits
// the handler calls. With only one worker, its default fetch cooldown would allow ten jobs a second.
//
// watermill-sql has one table for each worker, with the default schema but BYTEA payloads. River and
// watermill-sql run without a handler timeout. Command bareclient describes the bare clients.
//
// A library that reads far ahead fetches during the warm-up, so its figures leave that cost out.
// This applies to Kafka, which has one partition, and to watermill-sql with 16 workers, where a table
// holds about one batch.
func BenchmarkOrdinary(b *testing.B) {
	b.Run("broker=PostgreSQL", ordinaryOnPostgres)
	b.Run("broker=RabbitMQ", func(b *testing.B) {
		broker := daemon.Start(b, rabbitmqbroker.Config{}.Setup)
		ordinaryOn(b, broker, realisticCase{transport: "rabbitmq", addressKey: "url"}, "amqp091-go")
	})
	b.Run("broker=Kafka", func(b *testing.B) {
		broker := daemon.Start(b, kafkabroker.Config{Load: true}.Setup)
		ordinaryOn(b, broker, realisticCase{transport: "kafka", addressKey: "brokers", filled: map[int]string{}}, "franz-go")
	})
}

// ordinaryOn runs the backlog for one worker. client is the name of the broker's client library.
func ordinaryOn(b *testing.B, broker *daemon.Server, c realisticCase, client string) {
	c.url, c.brokerPIDs = broker.URL, withPlugins(broker.Process.PID())
	c.workers, c.work = 1, shortened(ordinaryWork)
	watermill := func(s *sample, topic string) *consumerProgram {
		return s.startConsumer(s.watermillProgram(), append(c.flags(s, topic), "-orders", "-ordinary", "-url", c.url)...)
	}
	compare(b, c.transport+"-one-worker", oneWorkerBacklog,
		variant{"default", c.backlog(c.longshore)},
		variant{"watermill", c.backlog(watermill)},
		variant{client, c.backlog(c.bareClient)})
}

func ordinaryOnPostgres(b *testing.B) {
	c := newPostgresCase(newPGServer(b))
	c.workers, c.work, c.pace = 1, shortened(ordinaryWork), shortened(tricklePace)
	many := c
	many.workers, many.work = 16, shortened(50*time.Millisecond)
	compare(b, "postgres-one-worker", oneWorkerBacklog, c.withDefaults(c.backlog)...)
	compare(b, "postgres-16-workers", manyWorkersBacklog, many.withDefaults(many.backlog)...)
	compare(b, "postgres-trickle", trickleMessages, c.withDefaults(c.paced)...)
	compare(b, "postgres-trickle-no-notifications", trickleMessages, c.paced(c.longshoreBehindPgBouncer()))
}

// withDefaults returns a variant for each library, with its default settings.
func (c postgresCase) withDefaults(measure func(library) variant) []variant {
	const watermillPoll = time.Second // watermill's default
	river := c.river("-workers=100", "-cooldown=0")
	river.name = "river"
	watermill := c.watermill(c.workers, "-ordinary", fmt.Sprint("-poll=", shortened(watermillPoll)))
	watermill.name = "watermill"
	return []variant{measure(c.longshore()), measure(river), measure(watermill), measure(c.pgx())}
}

func (c postgresCase) longshoreBehindPgBouncer() library {
	l := c.longshore()
	l.consume = func(s *sample) *consumerProgram {
		pooled := c
		pooled.consumerURL = c.pg.PgBouncer(s, c.url, "server_round_robin=0") // PgBouncer's default
		return pooled.longshore().consume(s)
	}
	return l
}

func (c postgresCase) pgx() library {
	return library{
		name: "pgx",
		publish: func(s *sample, n, later int) func() {
			return c.feed(s, s.bareClientProgram(), n, later, "-url", c.url, "-feed")
		},
		consume: func(s *sample) *consumerProgram { return c.bareClient(s, "") },
	}
}

func (c realisticCase) bareClient(s *sample, topic string) *consumerProgram {
	return s.startConsumer(s.bareClientProgram(),
		"-n", fmt.Sprint(s.n), "-broker", c.transport, "-url", c.url, "-topic", topic, c.callsFlag(), c.workFlag())
}

func (s *sample) bareClientProgram() string { return programtest.Path(s, "./bench/bareclient") }
