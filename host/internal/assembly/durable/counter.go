// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/internal/base/backoff"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

const (
	// countInterval is how often stored messages are counted.
	countInterval = 5 * time.Second
	// restPerCount is the pause between slow counts, as a multiple of their duration. They then take about 2%
	// of a database core.
	restPerCount = 50
)

// counter periodically counts stored messages. The host cannot track the number in memory, because
// operators and other replicas change the store too. A nil counter does nothing.
type counter[T any] struct {
	query       func(context.Context) (T, error)
	timeout     time.Duration
	maxInterval time.Duration // the longest time between the starts of two slow counts
	open        context.Context
	cancel      context.CancelFunc
	goroutine   sync.WaitGroup
	result      atomic.Pointer[T]
}

func newCounter[T any](query func(context.Context) (T, error), timeout, maxInterval time.Duration) *counter[T] {
	c := &counter[T]{query: query, timeout: timeout, maxInterval: maxInterval}
	c.open, c.cancel = context.WithCancel(context.Background())
	c.result.Store(new(T))
	return c
}

// start runs the first count, and repeats it in the background until the counter is closed.
func (c *counter[T]) start(ctx context.Context) {
	if c != nil {
		c.startAfter(c.count(ctx))
	}
}

// startAfter is like start, but does not wait for the first count.
func (c *counter[T]) startAfter(rest time.Duration) {
	if c == nil {
		return
	}
	c.goroutine.Go(func() {
		for backoff.Sleep(c.open, rest) {
			rest = c.count(c.open)
		}
	})
}

// count runs the query, and returns the delay until the next one. After an error it keeps the previous
// result. It does not report the error, because other journal calls will.
func (c *counter[T]) count(ctx context.Context) (rest time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	began := time.Now()
	result, err := isolateQuery(func() (T, error) { return c.query(ctx) })
	took, interval := time.Since(began), countInterval
	if err == nil {
		c.result.Store(&result)
		interval = min(max(countInterval, restPerCount*took), c.maxInterval)
	}
	return max(interval-took, time.Second)
}

// latest returns the most recent result, which the caller must not modify.
func (c *counter[T]) latest() (result T) {
	if c == nil {
		return result
	}
	return *c.result.Load()
}

func (c *counter[T]) close(ctx context.Context) {
	if c != nil {
		c.cancel()
		_ = monitor.Join(ctx, c.goroutine.Wait) // do not wait for a journal that ignores its context
	}
}
