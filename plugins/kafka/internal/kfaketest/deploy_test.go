// SPDX-License-Identifier: Apache-2.0

package kfaketest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

func TestRollingDeployRepeatsNoMessage(t *testing.T) {
	t.Parallel()
	const partitions, keys = 4, "abcdefgh"
	c := newCluster(t, partitions)
	var mu sync.Mutex
	runs := make(map[string]int)
	handled := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(runs)
	}
	// topUp keeps a backlog, so that each step of the deploy has running and prefetched messages. It computes
	// its target only once, because on a busy machine the handlers can keep up with the producer forever.
	var produced int
	topUp := func() {
		batches := make(map[int32][]string)
		for target := handled() + 200; produced < target; {
			for i, key := range keys {
				partition := int32(i % partitions)
				batches[partition] = append(batches[partition], fmt.Sprintf("%c%d", key, produced))
				produced++
			}
		}
		for partition, values := range batches {
			c.produce(partition, values...)
		}
	}
	start := func() *servicetest.Service {
		var working atomic.Bool
		s := c.replica(func(_ context.Context, value string) error {
			time.Sleep(rand.N(40 * time.Millisecond)) // simulate work, so that handlers finish out of order
			working.Store(true)
			mu.Lock()
			defer mu.Unlock()
			runs[value]++
			return nil
		})
		waittest.Until(t, "the new replica works", func() bool {
			topUp()
			return working.Load()
		})
		return s
	}

	for _, old := range []*servicetest.Service{start(), start()} {
		start()
		old.Stop()
	}
	waittest.Count(t, "handled messages", produced, handled)
	for id := range int32(partitions) {
		c.awaitCommit(id, int64(produced/partitions))
	}
	mu.Lock()
	defer mu.Unlock()
	for value, n := range runs {
		if n > 1 {
			t.Errorf("%s ran %d times", value, n)
		}
	}
}
