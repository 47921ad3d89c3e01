// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pgjournal

import (
	"context"
	"math"
	"strings"
	"sync"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/store/shared"
)

func TestConcurrentReplicasTakeEachTokenOnce(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	bucket := shared.Bucket{Name: "o'mail", PerSecond: 1e-6, Burst: 100}
	taken := make([]int, 4)
	var replicas sync.WaitGroup
	for i, service := range []string{"shop", "shop", "shop", "other"} {
		store := open(t, pool, service).Shared()
		replicas.Go(func() {
			for range 110 {
				_, ok, err := store.TakeTokens(t.Context(), bucket, 1)
				if err != nil {
					t.Error(err)
				}
				if ok {
					taken[i]++
				}
			}
		})
	}
	replicas.Wait()
	equal(t, taken[0]+taken[1]+taken[2], 100)
	equal(t, taken[3], 100)
}

func TestBucketRefillsByTheDatabaseClock(t *testing.T) {
	t.Parallel()
	pool := newPool(t)
	store := open(t, pool, "shop").Shared()
	for _, step := range []struct {
		elapsed string
		take    int
		want    float64
	}{{"0", 12, -2}, {"8 hours", 1, 5}, {"-3 hours", 1, 4}, {"1 year", 1, 9}} {
		must(pool.Exec(t.Context(), "UPDATE longshore.rate_limits SET updated = updated - $1::text::interval", step.elapsed))
		balance, _, err := store.TakeTokens(t.Context(), shared.Bucket{Name: "mail", PerSecond: 1.0 / 3600, Burst: 10}, step.take)
		succeed(t, err)
		equal(t, math.Round(balance), step.want)
	}
}

func TestHealthNamesALockedRateLimit(t *testing.T) {
	t.Parallel()
	ctx, pool := t.Context(), newPool(t)
	var seen calls
	n := newNode(t, pool).start(func(_ context.Context, m *rawMessage) error {
		seen.add("%s#%d", m.Value, m.Attempt())
		return nil
	}, host.SharedRateLimit("mail", 10, 1))
	tx := must(pool.Begin(ctx))
	defer tx.Rollback(ctx)
	must(tx.Exec(ctx, "LOCK longshore.rate_limits"))
	n.broker.Deliver("orders", hosttest.Text("x"))
	n.until("health names the limit", func(h host.Health) bool { return strings.Contains(h.Reason, `rate limit "mail"`) })
	seen.await(t)
	succeed(t, tx.Rollback(ctx))
	seen.await(t, "x#1")
}
