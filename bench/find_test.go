// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// BenchmarkFind searches a PostgreSQL queue through a service's plugin, as the console does.
//
// One server has a backlog of 10,000 workload messages that no consumer reads, and another has 1,000,000.
// Each ratio divides the large queue's figure by the small queue's. The exception is flow-ratio: the
// message rate on another topic while a search runs, divided by the mean rate before and after the search.
func BenchmarkFind(b *testing.B) {
	smallServer, largeServer := newPGServer(b), newPGServer(b)
	compareOnce(b, "postgres", 1_000_000, variant{"default", func(s *sample) {
		small, f := s.startFinder(smallServer.reset(s), s.n/100), s.startFinder(largeServer.reset(s), s.n)
		text := search.Anything("alice@example.com")
		s.ReportMetric(f.firstPageRatio(small, search.Queued(queue.Filter{})), "list-page-ratio")
		s.ReportMetric(f.firstPageRatio(small, text), "text-page-ratio")
		heap := small.peakHeap(text)
		s.ReportMetric(seconds(func() { s.ReportMetric(f.peakHeap(text)/heap, "heap-ratio") }), "text-s")
		s.ReportMetric(seconds(func() { s.check(f.searchAll(s.ctx, search.Query{Key: "absent"}, func() {})) }), "key-s")

		measured := s.n / 10
		f.flow(measured / 2) // warm-up
		before, during, after := f.flow(measured), f.flowDuring(text, measured), f.flow(measured)
		s.ReportMetric(2*during/(before+after), "flow-ratio")
	}})
}

type finder struct {
	*loop
	journal *operator.Journal
}

func seconds(f func()) float64 {
	start := time.Now()
	f()
	return time.Since(start).Seconds()
}

// startFinder starts a service, and adds n messages to a queue that it does not read.
func (s *sample) startFinder(url string, n int) finder {
	f, pool := finder{loop: s.startLoop(url)}, postgres.Pool(s, url)
	f.journal = operator.Of(s.pgJournal(pool).Admin())
	f.journal.Connect = operator.Through(hostlink.Of(f.host).Brokers)
	order, _ := workload.Message(0)
	_, err := pool.Exec(f.ctx, `INSERT INTO longshore_queue.messages (xid, published_at, key, slot, topic, headers, payload)
		SELECT pg_current_xact_id(), now(), i, 0, 'idle', ARRAY['partition-key', i::text]::bytea[], $2 FROM generate_series(1, $1) i`, n, order)
	f.check(err)
	// PostgreSQL would otherwise run the vacuum and the checkpoint during a measurement.
	for _, statement := range []string{"SELECT longshore_queue.create_group('idle', 'idle')", "VACUUM ANALYZE longshore_queue.messages", "CHECKPOINT"} {
		_, err = pool.Exec(f.ctx, statement)
		f.check(err)
	}
	return f
}

// firstPageRatio divides the time to fetch f's first page by the time for other's. It returns the median of 7 runs.
func (f finder) firstPageRatio(other finder, q search.Query) float64 {
	firstPage := func(j *operator.Journal) float64 {
		return seconds(func() {
			_, err := search.Find(f.ctx, j, q, "", 50)
			f.check(err)
		})
	}
	ratios := make([]float64, 7)
	for i := range ratios {
		ratios[i] = firstPage(f.journal) / firstPage(other.journal)
	}
	slices.Sort(ratios)
	return ratios[len(ratios)/2]
}

func (f finder) searchAll(ctx context.Context, q search.Query, afterPage func()) error {
	for after := ""; ; {
		page, err := search.Find(ctx, f.journal, q, after, 50)
		afterPage()
		if err := cmp.Or(err, queue.Failure(page.Places)); err != nil || page.NextAfter == "" {
			return err
		}
		after = page.NextAfter
	}
}

// peakHeap returns the host's largest live heap between the pages of a whole search.
func (f finder) peakHeap(q search.Query) (peak float64) {
	f.check(f.searchAll(f.ctx, q, func() {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // the second collection empties every sync.Pool
		runtime.ReadMemStats(&stats)
		peak = max(peak, float64(stats.HeapAlloc))
	}))
	return peak
}

// flowDuring returns the rate of publishing and consuming n messages while the search q runs repeatedly.
func (f finder) flowDuring(q search.Query, n int) float64 {
	ctx, stop := context.WithCancel(f.ctx)
	var searches sync.WaitGroup
	defer searches.Wait()
	defer stop()
	searches.Go(func() {
		for ctx.Err() == nil {
			if err := f.searchAll(ctx, q, func() {}); err != nil && ctx.Err() == nil {
				f.abort(err)
			}
		}
	})
	return f.flow(n)
}
