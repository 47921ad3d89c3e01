// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
)

// realisticOnPostgres is the part of BenchmarkRealistic in which PostgreSQL is the broker. Each
// sample starts with new tables. longshore has default settings, and its journal in the same
// database. The rivals are tuned separately for the backlog and for the paced case. They may
// prefetch, but a semaphore limits them to 64 handler calls. Every publisher stores its waiting
// messages in one batch. The server has default settings, except that it allows 1,200 connections.
//
// River has one queue with 2,000 workers, 10 connections, no job timeout and no log. It fetches
// every 20 ms for the backlog, and every millisecond when paced. Jobs are inserted with
// InsertManyFast. Their retry delay is too short to involve River's scheduler. River does not
// delete finished jobs during a sample, and its free version cannot keep key order.
//
// A watermill-sql subscriber handles one message at a time, so the keys are spread over 96 tables,
// each with a subscriber and a connection. It uses pgx and the queue schema, with BYTEA payloads,
// batches of 100 and no ack deadline. A failed message moves to a retry table in the transaction
// that acks it. The paced case has 8 tables, each polled every millisecond.
//
// The case with many workers allows 1,024 handler calls in each library, so watermill gets 1,024 tables.
//
// In key order, watermill uses the Retry middleware, which stops a table while it waits. Its rate
// then follows the number of tables, so it gets 256, and is measured on the first half of the
// backlog. Unlike longshore, it does not store attempt counts.
func realisticOnPostgres(b *testing.B) {
	c := newPostgresCase(newPGServer(b, "max_connections=1200"))
	c.failures = workload.Failures
	compare(b, "postgres", realisticBacklog,
		c.backlog(c.longshore()),
		c.backlog(c.longshoreWithBudget()),
		c.backlog(c.river("-workers=2000", "-cooldown=20ms")),
		c.backlog(c.watermill(96, "-queue")))
	compare(b, "postgres-paced", pacedMessages,
		c.paced(c.longshore()),
		c.paced(c.river("-workers=2000", "-cooldown=1ms")),
		c.paced(c.watermill(8, "-queue", "-poll=1ms")))
	many := c
	many.workers = cpuBoundWorkers
	compare(b, "postgres-many-workers", realisticBacklog,
		many.backlog(many.longshore()),
		many.backlog(many.river("-workers=2000", "-cooldown=20ms")),
		many.backlog(many.watermill(cpuBoundWorkers, "-queue")))
	c.keepOrder = true
	compare(b, "postgres-keep-order", realisticBacklog, c.backlog(c.longshore()), c.backlog(c.watermill(256, "-queue")))
	c.failures = 0
	compare(b, "postgres-keep-order-no-failures", realisticBacklog, c.backlog(c.longshore()), c.backlog(c.watermill(96, "-queue")))
}

// A postgresCase is a realisticCase in which each library has its own tables and publisher.
type postgresCase struct {
	realisticCase
	pg   pgServer
	pace time.Duration // the time between the messages of a paced sample
}

// A library is one variant of a postgresCase.
type library struct {
	name string
	// publish stores n messages. Calling the returned function publishes `later` more at a steady pace.
	publish func(s *sample, n, later int) (resume func())
	consume func(s *sample) *consumerProgram
}

func newPostgresCase(pg pgServer) postgresCase {
	url := pg.URL("postgres")
	return postgresCase{pg: pg, pace: workload.Pace, realisticCase: realisticCase{
		transport: "postgres", addressKey: "url", url: url,
		journal: func(*sample) string { return url },
	}}
}

func (c postgresCase) longshore() library {
	const topic = "orders"
	return library{
		name: "default",
		publish: func(s *sample, n, later int) func() {
			p := c.publisher(topic, n)
			if later > 0 {
				p.Later, p.Every = later, c.pace
			}
			return s.runPeer(p)
		},
		consume: func(s *sample) *consumerProgram { return c.realisticCase.longshore(s, topic) },
	}
}

func (c postgresCase) longshoreWithBudget() library {
	c.budget = memoryBudget
	l := c.longshore()
	l.name = "tuned-budget"
	return l
}

func (c postgresCase) river(tuning ...string) library {
	flags := append([]string{"-url", withConnections(c.url, 10), "-delay=925ms", fmt.Sprint("-failures=", c.failures), c.callsFlag(), c.workFlag()}, tuning...)
	return library{
		name: "river-tuned",
		publish: func(s *sample, n, later int) func() {
			return c.feed(s, s.riverProgram(), n, later, append(flags, "feed")...)
		},
		consume: func(s *sample) *consumerProgram {
			return s.startConsumer(s.riverProgram(), append(flags, fmt.Sprint("-n=", s.n), "orders")...)
		},
	}
}

func (c postgresCase) watermill(tables int, tuning ...string) library {
	tables = max(shortened(tables), 1)
	flags := append([]string{"-url", c.url, fmt.Sprint("-tables=", tables)}, tuning...)
	return library{
		name: "watermill-tuned",
		publish: func(s *sample, n, later int) func() {
			return c.feed(s, s.watermillProgram(), n, later, append(flags, "-feed")...)
		},
		consume: func(s *sample) *consumerProgram {
			if c.keepOrder && c.failures > 0 { // measure only the first half, after which some tables run out of messages
				s.n = max(s.n/2, minMessages)
			}
			return s.startConsumer(s.watermillProgram(), slices.Concat(flags, c.flags(s, "orders"), []string{"-orders"})...)
		},
	}
}

// feed runs a program that publishes with workload.Feed.
func (c postgresCase) feed(s *sample, program string, n, later int, args ...string) (resume func()) {
	flags := []string{fmt.Sprint("-n=", n), fmt.Sprint("-later=", later), fmt.Sprint("-pace=", c.pace)}
	return s.startPeer(exec.CommandContext(s.ctx, program, append(flags, args...)...))
}

// backlog measures a library that starts with a backlog, after the table statistics are updated.
func (c postgresCase) backlog(l library) variant {
	return variant{l.name, func(s *sample) {
		c.pg.reset(s)
		l.publish(s, s.n, 0)
		c.pg.Exec(s, "VACUUM ANALYZE")
		c.pg.Exec(s, "CHECKPOINT")
		read := c.pg.usageReader(s)
		p := l.consume(s)
		p.await(workload.Warm)
		from := read(p.pid)
		p.await(workload.Measured)
		s.reportUsage(s.n-2*(s.n/5), from, read(p.pid))
		p.finish(c.keepOrder)
		s.reportMemory(p.pid)
	}}
}

// paced measures the latency of messages that do not fail, under a light load. It also
// measures their cost, in which the server's share includes publishing.
func (c postgresCase) paced(l library) variant {
	return variant{l.name, func(s *sample) {
		c.pg.reset(s)
		resume := l.publish(s, s.n/5, s.n-s.n/5)
		read := c.pg.usageReader(s)
		p := l.consume(s)
		p.await(workload.Warm)
		from := read(p.pid)
		resume()
		p.reportWaits(c.keepOrder)
		s.reportUsage(s.n-s.n/5, from, read(p.pid))
	}}
}
