// SPDX-License-Identifier: Apache-2.0

package ratelimit_test

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/ratelimit"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
)

const ms = time.Millisecond

func startReplica(t *testing.T, store shared.Buckets, b shared.Bucket) *ratelimit.Pacer {
	t.Helper()
	limits := ratelimit.New(store, slog.New(slog.DiscardHandler))
	pacer := limits.NewPacer(b)
	if err := limits.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(limits.Close)
	return pacer
}

// consume acts as one worker with an endless backlog, and returns the start time of each handler run.
func consume(p *ratelimit.Pacer, handler, total time.Duration) (starts []time.Time) {
	end := time.Now().Add(total)
	for time.Now().Before(end) {
		wait := p.Take(time.Now())
		if wait == 0 {
			starts, wait = append(starts, time.Now()), handler
		}
		time.Sleep(wait)
	}
	return starts
}

func mostWithin(period time.Duration, starts []time.Time) (most int) {
	slices.SortFunc(starts, time.Time.Compare)
	for i, start := range starts {
		end, _ := slices.BinarySearchFunc(starts, start.Add(period), time.Time.Compare)
		most = max(most, end-i)
	}
	return most
}

func TestReplicasUseTheRateWithoutExceedingIt(t *testing.T) {
	const seconds = 30
	type each = []time.Duration
	for name, tt := range map[string]struct {
		rate, burst       int
		handlers          each
		roundTrip, hiccup time.Duration // the journal's latency, and an extra delay for every 50th reply
		total, least      int           // deliveries per second for all replicas together, and for the slowest replica
	}{
		"alone at 10":               {10, 1, each{0}, ms, 0, 9, 9},
		"alone at 30":               {30, 1, each{0}, ms, 0, 28, 28},
		"alone at 1000":             {1000, 1, each{0}, ms, 0, 970, 970},
		"three at 10":               {10, 1, each{0, 0, 0}, ms, 0, 9, 3},
		"three at 1000":             {1000, 1, each{0, 0, 0}, ms, 0, 970, 200},
		"large burst":               {1000, 500, each{0, 0, 0}, ms, 0, 980, 200},
		"slower than the limit":     {1000, 1, each{4 * ms}, ms, 0, 240, 240},
		"slower than the queries":   {1000, 1, each{45 * ms}, ms, 0, 20, 20},
		"three that barely suffice": {1000, 1, each{2 * ms, 2 * ms, 2 * ms}, ms, 0, 900, 200},
		"beside light traffic":      {100, 1, each{0, 300 * ms, 300 * ms}, ms, 0, 95, 2},
		"distant database":          {1000, 1, each{0}, 20 * ms, 0, 950, 950},
		"very slow database":        {1000, 1, each{0}, 300 * ms, 0, 100, 100},
		"late replies":              {1000, 1, each{0, 0, 0}, ms, time.Second, 800, 150},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db, starts := memjournal.New(), make([][]time.Time, len(tt.handlers))
				var replicas sync.WaitGroup
				for i, handler := range tt.handlers {
					var queries atomic.Int64
					link := func(_ context.Context, _ memjournal.Call, transact func()) error {
						transact()
						time.Sleep(tt.roundTrip)
						if queries.Add(1)%50 == 0 {
							time.Sleep(tt.hiccup)
						}
						return nil
					}
					pacer := startReplica(t, db.Open("", link), shared.Bucket{Name: "mail", PerSecond: float64(tt.rate), Burst: tt.burst})
					replicas.Go(func() {
						starts[i] = consume(pacer, handler, seconds*time.Second)
						rate, load := len(starts[i])/seconds, queries.Load()/seconds
						if rate < tt.least || load > 25 {
							t.Errorf("replica %d: got %d deliveries and %d queries a second, want at least %d and at most 25", i, rate, load, tt.least)
						}
					})
				}
				replicas.Wait()
				all := slices.Concat(starts...)
				if got := len(all) / seconds; got < tt.total {
					t.Errorf("got %d deliveries a second, want at least %d", got, tt.total)
				}
				if got, want := mostWithin(10*time.Second, all), 10*tt.rate+tt.burst; got > want {
					t.Errorf("got %d deliveries in ten seconds, want at most %d", got, want)
				}
			})
		})
	}
}

func TestRestartsDoNotPutOffTheNextTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, began := memjournal.New(), time.Now()
		var got []time.Duration
		for range 10 {
			limits := ratelimit.New(db.Open("", nil), slog.New(slog.DiscardHandler))
			hourly := shared.Bucket{Name: "mail", PerSecond: 1 / time.Hour.Seconds(), Burst: 1}
			pacer := limits.NewPacer(hourly)
			pacer.Take(time.Now())
			limits.NewPacer(hourly).Take(time.Now()) // a second subscription queues behind pacer for the same bucket
			if err := limits.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			for _, start := range consume(pacer, 0, 7*time.Minute) {
				got = append(got, start.Sub(began).Round(time.Second))
			}
			limits.Close()
		}
		if want := []time.Duration{0, time.Hour}; !slices.Equal(got, want) {
			t.Errorf("got deliveries at %v, want %v", got, want)
		}
	})
}

func TestIdleReplicaSendsNoQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queries atomic.Int64
		store := memjournal.New().Open("", func(_ context.Context, _ memjournal.Call, transact func()) error {
			queries.Add(1)
			transact()
			return nil
		})
		consume(startReplica(t, store, shared.Bucket{Name: "mail", PerSecond: 1000, Burst: 1}), 0, time.Second)
		time.Sleep(time.Second)
		queries.Store(0)
		time.Sleep(time.Minute)
		if got := queries.Load(); got > 0 {
			t.Errorf("got %d queries, want none", got)
		}
	})
}
