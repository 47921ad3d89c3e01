// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/longshore-go/longshore/host"
)

func TestSamplesCoverAnHourAndEndWithTheHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Uint64
		start := time.Now()
		s := &sampler{health: func() host.Health {
			sub := host.SubscriptionHealth{Name: "orders", Counters: host.Counters{Acked: calls.Add(1), Retried: 2, DeadLettered: 3, Waited: 1}}
			h := host.Health{Endpoints: []host.EndpointHealth{{Name: "in", Subscriptions: []host.SubscriptionHealth{sub}}}}
			if time.Since(start) >= 2*time.Hour {
				h.State = host.StateStopped
			}
			return h
		}}
		s.tick()
		time.Sleep(3 * time.Hour)
		result, err := s.list(nil)
		must(t, err)
		got := result.(page[sample]).Items
		equal(t, len(got), 362)
		equal(t, got[0], sample{start.Add(time.Hour), []counters{{"in", "orders", 361, 2, 3, 1}}})
		equal(t, got[361], sample{time.Now(), []counters{{"in", "orders", 722, 2, 3, 1}}})
	})
}
