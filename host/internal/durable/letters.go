// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/monitor"
)

// countInterval is how often the stored dead letters are counted.
const countInterval = 5 * time.Second

// letterCounter polls the number of stored dead letters. The host cannot keep the count itself,
// because operators and other replicas change the store too. A nil letterCounter does nothing.
type letterCounter struct {
	store     dlq.Counter
	open      context.Context
	cancel    context.CancelFunc
	goroutine sync.WaitGroup
	stats     atomic.Pointer[[]dlq.Stats]
}

func newLetterCounter(store dlq.Counter) *letterCounter {
	c := &letterCounter{store: store}
	c.open, c.cancel = context.WithCancel(context.Background())
	c.stats.Store(new([]dlq.Stats))
	return c
}

// start counts now, and again at intervals until close.
func (c *letterCounter) start(ctx context.Context) {
	if c == nil {
		return
	}
	c.count(ctx)
	c.goroutine.Go(func() {
		ticker := time.NewTicker(countInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				c.count(c.open)
			case <-c.open.Done():
				return
			}
		}
	})
}

// count keeps the previous result after an error. The journal's other users report its failure.
func (c *letterCounter) count(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, countInterval)
	defer cancel()
	if stats, err := Query(func() ([]dlq.Stats, error) { return c.store.DeadLetterStats(ctx) }); err == nil {
		c.stats.Store(&stats)
	}
}

// latest returns the most recent counts, which the caller must not modify.
func (c *letterCounter) latest() []dlq.Stats {
	if c == nil {
		return nil
	}
	return *c.stats.Load()
}

func (c *letterCounter) close(ctx context.Context) {
	if c != nil {
		c.cancel()
		_ = monitor.Join(ctx, &c.goroutine) // a journal that ignores its context is left behind
	}
}
