// SPDX-License-Identifier: Apache-2.0

//go:build integration

package bench

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/search"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// BenchmarkFind searches a PostgreSQL queue through a service's plugin, as the console does.
//
// It queues 10,000 messages of package workload for a group that nobody reads, and later 1,000,000.
// The ratios divide the large queue's figure by the small one's, except flow-ratio. That is the rate
// of other traffic during a search for absent text, divided by its mean rate before and after.
func BenchmarkFind(b *testing.B) {
	pg := newPGServer(b)
	compareOnce(b, "postgres", 1_000_000, variant{"default", func(s *sample) {
		url := pg.reset(s)
		f := finder{loop: s.startLoop(url), pool: postgres.Pool(s, url)}
		f.journal = operator.Of(s.pgJournal(f.pool).Admin())
		f.journal.Connect = operator.Through(f.host)
		list, text := search.Queued(queue.Filter{}), search.Anything("alice@example.com")

		f.fill(s.n / 100)
		listPage, textPage, heap := f.firstPage(list), f.firstPage(text), f.peakHeap(text)
		f.fill(s.n - s.n/100)
		s.ReportMetric(f.firstPage(list)/listPage, "list-page-ratio")
		s.ReportMetric(f.firstPage(text)/textPage, "text-page-ratio")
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
	pool    *pgxpool.Pool
	journal *operator.Journal
}

func seconds(f func()) float64 {
	start := time.Now()
	f()
	return time.Since(start).Seconds()
}

func (f finder) fill(n int) {
	order, _ := workload.Message(0)
	_, err := f.pool.Exec(f.ctx, `INSERT INTO longshore_queue.messages (xid, published_at, key, slot, topic, headers, payload)
		SELECT pg_current_xact_id(), now(), i, 0, 'idle', ARRAY['partition-key', i::text]::bytea[], $2 FROM generate_series(1, $1) i`, n, order)
	f.check(err)
	_, err = f.pool.Exec(f.ctx, "SELECT longshore_queue.create_group('idle', 'idle')")
	f.check(err)
	_, err = f.pool.Exec(f.ctx, "VACUUM ANALYZE longshore_queue.messages") // or it would start during a measurement
	f.check(err)
}

// firstPage returns the median time of the first page, in seconds.
func (f finder) firstPage(q search.Query) float64 {
	times := make([]float64, 9)
	for i := range times {
		times[i] = seconds(func() {
			_, err := search.Find(f.ctx, f.journal, q, "", 50)
			f.check(err)
		})
	}
	slices.Sort(times)
	return times[len(times)/2]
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
		runtime.GC() // the second empties the pools
		runtime.ReadMemStats(&stats)
		peak = max(peak, float64(stats.HeapAlloc))
	}))
	return peak
}

// flowDuring is like flow, while searches follow each other.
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
