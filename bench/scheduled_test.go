// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

const (
	manyTimers = 1_000_000
	// The background messages are due between one and two months from now, so none is sent during a run.
	month = 30 * 24 * time.Hour
)

// A timerJournal creates, opens and fills one kind of journal for BenchmarkScheduled.
type timerJournal struct {
	create func() (location string)
	open   func(s *sample, location string) (j host.Journal, closeEarly func() error)
	// clone makes n copies of the message named "template". It uses SQL, because a service would take minutes.
	// Each copy is named prefix plus a number, and is due at a random time between first and first+spread.
	clone func(s *sample, location, prefix string, n int, first time.Time, spread time.Duration)

	backlogs map[int]string // journal locations by backlog size, reused across rounds
}

// BenchmarkScheduled measures named scheduled messages, and how much 1,000,000 of them slow a service down.
//
// Live traffic fails once and is retried through the journal, as in BenchmarkPostgres. It lasts long
// enough to include the host's periodic count of the scheduled messages. A burst is due all at once.
// Lateness is the time from a message's due time to its handler, through the pipe transport.
func BenchmarkScheduled(b *testing.B) {
	j := sqliteTimers(b)
	j.compareBacklogs(b, "sqlite")
	compareOnce(b, "sqlite-lateness", 100, j.with("default", manyTimers, j.ownLateness))

	j = postgresTimers(b)
	j.compareBacklogs(b, "postgres")
	compareOnce(b, "postgres-lateness", 100, j.with("default", manyTimers, j.ownLateness), j.with("other-process", manyTimers, j.foreignLateness))
}

func sqliteTimers(b *testing.B) *timerJournal {
	return &timerJournal{
		backlogs: make(map[int]string),
		create:   b.TempDir,
		open: func(s *sample, dir string) (host.Journal, func() error) {
			j := s.journal(dir)
			return j, j.Close
		},
		clone: func(s *sample, dir, prefix string, n int, first time.Time, spread time.Duration) {
			db, err := sql.Open("sqlite", filepath.Join(dir, "retries.db"))
			s.check(err)
			_, err = db.Exec(`PRAGMA cache_size = -500000;
				WITH RECURSIVE numbers (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM numbers LIMIT ?2)
				INSERT INTO scheduled (name, endpoint, due, message)
				SELECT CAST(?1 || i AS BLOB), endpoint, ?3 + abs(random() % ?4), message FROM numbers, scheduled WHERE name = CAST('template' AS BLOB)`,
				prefix, n, first.UnixNano(), int64(spread))
			s.check(err)
			s.check(db.Close())
		},
	}
}

func postgresTimers(b *testing.B) *timerJournal {
	pg := newPGServer(b)
	return &timerJournal{
		backlogs: make(map[int]string),
		create:   func() string { return pg.Database(b) },
		open: func(s *sample, url string) (host.Journal, func() error) {
			j := s.pgJournal(postgres.Pool(s, url))
			return j, func() error { return j.Close(s.ctx) }
		},
		clone: func(s *sample, url, prefix string, n int, first time.Time, spread time.Duration) {
			pool := postgres.Pool(s, url)
			_, err := pool.Exec(s.ctx, `INSERT INTO longshore.scheduled (service, name, endpoint, due, size, body)
				SELECT service, ($1::text || i)::bytea, endpoint, $3 + (random() * $4::bigint)::bigint, size, body
				FROM generate_series(0, $2 - 1) i, longshore.scheduled WHERE name = 'template'`, prefix, n, first.UnixNano(), int64(spread))
			s.check(err)
			for _, housekeeping := range []string{"VACUUM ANALYZE longshore.scheduled", "CHECKPOINT"} { // run now, to keep them out of the measurement
				_, err = pool.Exec(s.ctx, housekeeping)
				s.check(err)
			}
		},
	}
}

func (j *timerJournal) compareBacklogs(b *testing.B, name string) {
	compare(b, name+"-cancel", 1000, j.with("default", manyTimers/100, j.cancel), j.with("100x-backlog", manyTimers, j.cancel))
	compare(b, name+"-live-traffic", 150_000, j.with("default", 0, j.liveTraffic), j.with("backlog", manyTimers, j.liveTraffic))
	compare(b, name+"-burst", 50_000, j.with("default", 0, j.burst), j.with("backlog", manyTimers, j.burst))
}

// with returns a variant that calls measure on a journal that holds the template message and `backlog` copies of it.
func (j *timerJournal) with(name string, backlog int, measure func(s *sample, location string, backlog int)) variant {
	backlog = int(math.Ceil(float64(backlog) * *scale))
	return variant{name, func(s *sample) {
		if j.backlogs[backlog] == "" {
			j.backlogs[backlog] = j.fill(s, backlog)
		}
		measure(s, j.backlogs[backlog], backlog)
	}}
}

func (j *timerJournal) fill(s *sample, backlog int) (location string) {
	location = j.create()
	opened, closeJournal := j.open(s, location)
	svc := s.synthetic(host.WithJournal(opened))
	orders := host.To[[]byte](svc.host, svc.endpoint.To("orders"))
	ctx, shutdown := context.WithCancel(s.ctx)
	defer shutdown()
	stopped := make(chan error, 1)
	go func() { stopped <- svc.host.Run(ctx) }()
	s.check(svc.host.WaitReady(ctx))
	_, err := orders.Publish(ctx, payload, host.WithScheduleName("template"), host.WithDelay(month))
	s.check(err)
	shutdown()
	s.check(<-stopped)
	s.check(closeJournal())
	j.clone(s, location, "timer-", backlog, time.Now().Add(month), month)
	return location
}

// cancel measures the time to cancel a random message. It reschedules each one, so the backlog keeps its size.
func (j *timerJournal) cancel(s *sample, location string, backlog int) {
	opened, _ := j.open(s, location)
	svc := s.synthetic(host.WithJournal(opened))
	orders := host.To[[]byte](svc.host, svc.endpoint.To("orders"))
	svc.start()
	delays := make([]time.Duration, s.n)
	for i := range delays {
		name, start := fmt.Sprint("timer-", rand.N(backlog)), time.Now()
		cancelled, err := svc.host.CancelScheduled(s.ctx, name)
		delays[i] = time.Since(start)
		s.check(err)
		if !cancelled {
			s.Fatalf("%s was not waiting", name)
		}
		_, err = orders.Publish(s.ctx, payload, host.WithScheduleName(name), host.WithDelay(month+rand.N(month)))
		s.check(err)
	}
	s.reportDelays(delays)
}

func (j *timerJournal) liveTraffic(s *sample, location string, _ int) {
	opened, _ := j.open(s, location)
	failOnce(s, riverWorkers, s.synthetic(host.WithJournal(opened)))
}

func (j *timerJournal) burst(s *sample, location string, _ int) {
	j.clone(s, location, "burst-", s.n, time.Now().Add(-time.Hour), time.Hour)
	opened, _ := j.open(s, location)
	svc := s.synthetic(host.WithJournal(opened))
	host.To[[]byte](svc.host, svc.endpoint.To("orders"))
	svc.start()
	s.measureCount("the burst", svc.published)
	s.awaitNoCopies(opened)
}

// awaitNoCopies waits until the published messages have left the journal, so the next sample does not resend them.
func (s *sample) awaitNoCopies(j host.Journal) {
	s.await("the published messages to leave the journal", func() bool {
		stats, err := j.Stats(s.ctx)
		s.check(err)
		return !slices.ContainsFunc(stats, func(e host.JournalStats) bool { return e.Scheduled > 0 })
	})
}

// ownLateness measures the lateness of messages that the service has scheduled itself.
func (j *timerJournal) ownLateness(s *sample, location string, _ int) {
	j.lateness(s, location, func(p *host.Publisher[[]byte], opts ...host.SendOption) error {
		_, err := p.Publish(s.ctx, payload, opts...)
		return err
	})
}

// foreignLateness measures the lateness of messages that another process schedules, which the service must poll for.
func (j *timerJournal) foreignLateness(s *sample, url string, _ int) {
	pool := postgres.Pool(s, url)
	other := s.pgJournal(pool)
	j.lateness(s, url, func(_ *host.Publisher[[]byte], opts ...host.SendOption) error {
		return pgx.BeginFunc(s.ctx, pool, func(tx pgx.Tx) error {
			return host.PublishTx(s.ctx, other.Tx(tx), core.Destination{Endpoint: "bench", Name: "orders"}, payload, opts...)
		})
	})
}

// lateness measures how late scheduled messages are handled. Half are due at once, the rest within a second.
func (j *timerJournal) lateness(s *sample, location string, schedule func(*host.Publisher[[]byte], ...host.SendOption) error) {
	opened, _ := j.open(s, location)
	pipe := s.plugin("pipe")
	pipe.Stdio = &host.Stdio{}
	svc, handled := s.service(pipe, map[string]any{"loopback": true}, host.WithJournal(opened)), make(chan time.Time, s.n)
	orders := host.To[[]byte](svc.host, svc.endpoint.To("orders"))
	host.Handle(svc.endpoint.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		handled <- time.Now()
		return nil
	})
	svc.start()
	delays := make([]time.Duration, s.n)
	for i := range delays {
		time.Sleep(rand.N(shortened(200 * time.Millisecond)))
		due := time.Now().Add(time.Duration(i%2) * rand.N(shortened(time.Second)))
		s.check(schedule(orders, host.WithScheduleName("soon"), host.WithSendAt(due)))
		select { // polling would keep the scheduler awake
		case at := <-handled:
			delays[i] = at.Sub(due)
		case <-s.ctx.Done():
			s.Fatal(context.Cause(s.ctx))
		}
	}
	s.awaitNoCopies(opened)
	s.reportDelays(delays)
}
