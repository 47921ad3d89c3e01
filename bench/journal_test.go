// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
)

// storeBatch is about half the default window, since the host stores one half while it handles the other.
const storeBatch = 500

// BenchmarkJournal measures the SQLite journal. The baseline for storing is a batched, synced
// insert through the same driver. The backlog rows store copies, and publish them after a restart.
// With random delays, copies become due out of storage order, so each is read from a different page.
//
// The journal's indexes cause most of the cost of storing a retry. That cost rises by about half once
// the journal outgrows SQLite's page cache, and then stays the same: 400,000 retries run at the rate
// of 1,000,000.
func BenchmarkJournal(b *testing.B) {
	ack := handle[[]byte](source.Options{Size: payloadSize})
	compare(b, "ack", 1_000_000,
		variant{"default", func(s *sample) { ack(s.synthetic()) }},
		variant{"journal", func(s *sample) { ack(s.synthetic(host.WithJournal(s.journal(s.TempDir())))) }})

	compare(b, "store", 100_000, storeVariants(func(e *host.JournalEntry) { e.Due = time.Now() })...)
	// Random due times and keys are the worst case for the indexes.
	compare(b, "store-jitter-and-keys", 100_000, storeVariants(func(e *host.JournalEntry) {
		e.Due, e.Key = time.Now().Add(rand.N(time.Hour)), fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64())
	})...)

	delays := []variant{
		{"default", func(s *sample) { backlog(s, time.Hour) }},
		{"fixed-delay", func(s *sample) { backlog(s, 0) }},
	}
	compareOnce(b, "backlog", 100_000, delays...)
	compareOnce(b, "backlog-ten-times", 1_000_000, delays...)
}

func (s *sample) journal(dir string) *journal.Journal {
	j, err := journal.Open(filepath.Join(dir, "retries.db"))
	s.check(err)
	s.Cleanup(func() { s.check(j.Close()) })
	return j
}

// storeVariants compares the journal with synced inserts through the same driver. Those go into a
// table without indexes, or with only the indexes needed to find due and duplicate entries.
func storeVariants(fill func(*host.JournalEntry)) []variant {
	measure := func(s *sample, write func([]host.JournalEntry)) {
		m, batch := s.meter(payloadSize), make([]host.JournalEntry, storeBatch)
		s.n = max(s.n, 2*storeBatch) // the warm-up takes at least one batch
		for n := 0; n < s.n; n += storeBatch {
			for i := range batch {
				batch[i].Copy = host.Copy{To: core.Destination{Endpoint: "bench", Name: "orders"}, Subscription: "orders", Message: core.Message{Payload: payload}}
				fill(&batch[i])
			}
			write(batch)
			for range batch {
				m.add(payload)
			}
		}
		m.report()
	}
	return []variant{
		{"default", func(s *sample) {
			j := s.journal(s.TempDir())
			measure(s, func(batch []host.JournalEntry) {
				_, err := j.Write(s.ctx, host.JournalBatch{Add: batch})
				s.check(err)
			})
		}},
		{"bare-insert", func(s *sample) { measure(s, s.inserter("")) }},
		{"indexed-insert", func(s *sample) {
			measure(s, s.inserter("CREATE INDEX by_due ON t (due); CREATE UNIQUE INDEX by_key ON t (key) WHERE key != ''"))
		}},
	}
}

// inserter returns a function that inserts a batch in one transaction. SQLite has the
// same settings as in the journal.
func (s *sample) inserter(indexes string) func([]host.JournalEntry) {
	db, err := sql.Open("sqlite", filepath.Join(s.TempDir(), "bare.db"))
	s.check(err)
	s.Cleanup(func() { s.check(db.Close()) })
	db.SetMaxOpenConns(1)
	_, err = db.Exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA fullfsync = ON;
		PRAGMA cache_size = -8192; PRAGMA wal_autocheckpoint = 8192;
		CREATE TABLE t (id INTEGER PRIMARY KEY, due INTEGER, key TEXT, payload BLOB);` + indexes)
	s.check(err)
	return func(batch []host.JournalEntry) {
		tx, err := db.Begin()
		s.check(err)
		insert, err := tx.Prepare("INSERT INTO t (due, key, payload) VALUES (?, ?, ?)")
		s.check(err)
		for i := range batch {
			_, err := insert.Exec(batch[i].Due.UnixNano(), batch[i].Key, batch[i].Copy.Message.Payload)
			s.check(err)
		}
		s.check(tx.Commit())
	}
}

// backlog stores s.n retries with one host, and publishes them with a second. The reported cost
// per retry covers both steps.
func backlog(s *sample, jitter time.Duration) {
	defer s.peakMemory()()
	dir := s.TempDir()
	var wall, cpu time.Duration
	run := func(deliveries int, ahead time.Duration) (ready time.Duration) {
		start, j := time.Now(), s.journal(dir)
		svc := s.synthetic(host.WithJournal(futureJournal{j, ahead}))
		host.Handle(svc.endpoint.Subscription("orders", host.Options(source.Options{Count: deliveries, Size: payloadSize, NoNacks: true})),
			func(context.Context, *host.Message[[]byte]) error {
				return host.RetryAfter(time.Hour+rand.N(jitter+1), nil)
			}, host.RetryTo(svc.endpoint.To("orders")))
		ctx, shutdown := context.WithCancel(s.ctx)
		stopped := make(chan error, 1)
		go func() { stopped <- svc.host.Run(ctx) }()
		defer func() {
			shutdown()
			s.check(<-stopped)
			s.check(j.Close())
		}()
		s.await("the host", func() bool { return len(stopped) > 0 || svc.host.Ready() })
		ready = time.Since(start)
		m := s.meter(payloadSize)
		before := m.read()
		s.await("the retries", func() bool {
			h := svc.host.Health()
			return len(stopped) > 0 || h.Waiting == deliveries && h.Parked == 0
		})
		after := m.read()
		wall, cpu = wall+after.at.Sub(before.at), cpu+after.cpu-before.cpu
		return ready
	}
	run(s.n, 0)
	s.ReportMetric(float64(run(0, time.Hour+jitter)), "ready-ns")
	s.ReportMetric(float64(s.n)/wall.Seconds(), "msg/s")
	if cpu > 0 {
		s.ReportMetric(float64(cpu)/float64(s.n), "cpu-ns/msg")
	}
}

// futureJournal claims entries as if the clock were ahead, so they become due early and in the same order.
type futureJournal struct {
	*journal.Journal
	ahead time.Duration
}

func (j futureJournal) Claim(ctx context.Context, c host.JournalClaim) ([]host.JournalEntry, error) {
	c.Now = c.Now.Add(j.ahead)
	entries, err := j.Journal.Claim(ctx, c)
	for i := range entries {
		entries[i].Due = entries[i].Due.Add(-j.ahead)
	}
	return entries, err
}

func (j futureJournal) Stats(ctx context.Context) ([]host.JournalStats, error) {
	stats, err := j.Journal.Stats(ctx)
	for i := range stats {
		stats[i].NextDue = stats[i].NextDue.Add(-j.ahead)
	}
	return stats, err
}

// peakMemory resets this process's peak resident size, and returns a function that reports the new peak.
func (s *sample) peakMemory() (report func()) {
	if runtime.GOOS != "linux" {
		return func() { s.Log("resident memory is measured only on Linux") }
	}
	debug.FreeOSMemory()
	s.check(os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)) // resets the peak
	return func() { s.ReportMetric(s.peakResident(os.Getpid()), "host-rss-B") }
}
