// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/source"
	"github.com/longshore-go/longshore/host"
)

// BenchmarkSharedRateLimit runs replicas with a backlog for 20 seconds, under one shared limit with a
// burst of 1. It reports their combined rate as a fraction of the limit, the most handler calls in any
// ten seconds, and the transaction rate of the busiest replica.
func BenchmarkSharedRateLimit(b *testing.B) {
	pg := newPGServer(b)
	for _, rate := range []int{10, 1000} {
		compareOnce(b, fmt.Sprint(rate, "-a-second"), 1,
			variant{"three-replicas", func(s *sample) { shareRate(s, pg.reset(s), rate, 3) }},
			variant{"one-replica", func(s *sample) { shareRate(s, pg.reset(s), rate, 1) }},
		)
	}
}

func shareRate(s *sample, url string, rate, replicas int) {
	var (
		mu     sync.Mutex
		starts []time.Time
	)
	record := func(context.Context, *host.Message[source.Order]) error {
		mu.Lock()
		defer mu.Unlock()
		starts = append(starts, time.Now())
		return nil
	}
	transactions := make([]acquireCounter, replicas)
	for i := range replicas {
		svc := s.synthetic(host.WithJournal(s.pgJournal(s.countedPool(url, &transactions[i]))))
		sub := svc.endpoint.Subscription("orders", host.Options(source.Options{Count: 1000 * rate, Size: payloadSize}))
		host.Handle(sub, record, host.SharedRateLimit("provider", float64(rate), 1))
		svc.start()
	}
	for i := range transactions {
		transactions[i].Store(0)
	}
	began, period := time.Now(), shortened(20*time.Second)
	time.Sleep(period)

	var load int64
	for i := range transactions {
		load = max(load, transactions[i].Load())
	}
	mu.Lock()
	defer mu.Unlock()
	peak := 0
	for _, start := range starts {
		peak = max(peak, countWithin(starts, start, 10*time.Second))
	}
	s.ReportMetric(float64(countWithin(starts, began, period))/period.Seconds()/float64(rate), "of-limit")
	s.ReportMetric(float64(peak), "peak-msg/10s")
	s.ReportMetric(float64(load)/period.Seconds(), "tx/s")
}

func countWithin(sorted []time.Time, from time.Time, period time.Duration) int {
	first, _ := slices.BinarySearchFunc(sorted, from, time.Time.Compare)
	end, _ := slices.BinarySearchFunc(sorted, from.Add(period), time.Time.Compare)
	return end - first
}
