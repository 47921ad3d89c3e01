// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
)

// BenchmarkMove drains a PostgreSQL queue into the journal, in the same database.
//
// It drains 10,000 workload messages, then 100,000, then 10,000 again. Each ratio divides the large drain's
// figure by the mean of the small ones. The time is derived from the rate after the first stored batch, so
// that the wait for a heartbeat does not count. The memory is the host's largest live heap.
func BenchmarkMove(b *testing.B) {
	servers := []pgServer{newPGServer(b), newPGServer(b), newPGServer(b)}
	drains := func(name string, delay time.Duration, rules ...host.Rule) variant {
		return variant{name, func(s *sample) {
			var times, heaps [3]float64
			for i, n := range []int{s.n / 10, s.n, s.n / 10} {
				times[i], heaps[i] = s.drainForMove(servers[i].reset(s), max(n, 1), delay, rules)
			}
			s.ReportMetric(float64(s.n)/times[1], "msg/s")
			s.ReportMetric(2*times[1]/(times[0]+times[2]), "time-ratio")
			s.ReportMetric(2*heaps[1]/(heaps[0]+heaps[2]), "heap-ratio")
		}}
	}
	compare(b, "postgres", 100_000, drains("default", 0), drains("key-order", 0, host.ByKey(), host.KeepOrder()), drains("delayed", 24*time.Hour))
}

func (s *sample) drainForMove(url string, n int, delay time.Duration, rules []host.Rule) (took, heap float64) {
	l, record := s.startLoop(url, rules...), s.pgJournal(postgres.Pool(s, url)).Sources()
	endpoint := l.endpoint.To("orders").Endpoint
	l.host.LookupSubscription(endpoint, "orders").Pause()
	s.check(publishAll(s.ctx, n, func(i int) (*host.Pending, error) {
		order, key := workload.Message(i)
		return l.publisher.PublishAsync(s.ctx, order, host.WithKey(key), host.WithDelay(delay))
	}, func([]byte) {}))
	runtime.GC()
	_, err := sources.Update(s.ctx, record, func(state *sources.State) error { return state.Begin(endpoint, 0) })
	s.check(err)

	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	awaitStored := func(n int) (stored int) {
		s.await("stored messages", func() bool {
			time.Sleep(20 * time.Millisecond) // polling more often would slow the drain
			_, facts, err := record.Read(s.ctx)
			s.check(err)
			metrics.Read(live)
			heap = max(heap, float64(live[0].Value.Uint64()))
			stored = facts.Stored[endpoint]
			return stored >= n
		})
		return stored
	}
	timed := max(n-awaitStored(1), 1)
	return seconds(func() { awaitStored(n) }) * float64(n) / float64(timed), heap
}
