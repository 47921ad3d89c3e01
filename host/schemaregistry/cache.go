// SPDX-License-Identifier: Apache-2.0

package schemaregistry

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/base/guard"
)

const (
	// maxEntries limits a cache's values, and separately its running and failed loads, so that
	// messages with invalid IDs cannot evict schemas.
	maxEntries = 1000
	// retryDelay is how long a failed load is remembered.
	retryDelay = time.Second
	// maxWait is how long callers wait for a load, counted from the load's start. A load may need many requests.
	maxWait = 10 * time.Second
)

// cache loads each value once, and evicts the oldest when it is full. A load continues after its callers
// have timed out, so that even a slow registry fills the cache. The HTTP client's timeout limits a load.
type cache[K comparable, V any] struct {
	maxBytes int
	fetch    func(context.Context, K) (v V, size int, err error)

	mu     sync.RWMutex
	values map[K]*load[V]
	order  []K // the keys in the values map, oldest first
	size   int
	loads  map[K]*load[V] // the loads that are running or have failed
}

type load[V any] struct {
	started, failed time.Time

	done  chan struct{} // closed once the fields below are set
	value V
	size  int
	err   error
}

func newCache[K comparable, V any](maxBytes int, fetch func(context.Context, K) (V, int, error)) *cache[K, V] {
	return &cache[K, V]{maxBytes: maxBytes, fetch: fetch, values: make(map[K]*load[V]), loads: make(map[K]*load[V])}
}

func (c *cache[K, V]) get(ctx context.Context, key K) (none V, err error) {
	c.mu.RLock()
	l := c.values[key]
	c.mu.RUnlock()
	if l != nil {
		return l.value, nil
	}
	l, err = c.join(key)
	if err != nil {
		return none, err
	}
	ctx, cancel := context.WithDeadline(ctx, l.started.Add(maxWait))
	defer cancel()
	select {
	case <-l.done:
	case <-ctx.Done():
	}
	select { // if the result arrived together with the deadline, use the result
	case <-l.done:
		return l.value, l.err
	default:
		return none, unavailable(fmt.Errorf("no answer yet: %w", ctx.Err()))
	}
}

// join returns the current load of key, or starts one.
func (c *cache[K, V]) join(key K) (*load[V], error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l := c.values[key]; l != nil {
		return l, nil
	}
	if l := c.loads[key]; l != nil && !l.expired() {
		return l, nil
	}
	maps.DeleteFunc(c.loads, func(_ K, l *load[V]) bool { return l.expired() })
	if len(c.loads) >= maxEntries {
		return nil, unavailable(fmt.Errorf("%d lookups are running or have just failed", maxEntries))
	}
	l := &load[V]{started: time.Now(), done: make(chan struct{})}
	c.loads[key] = l
	go c.run(key, l)
	return l, nil
}

func (c *cache[K, V]) run(key K, l *load[V]) {
	if p := guard.Call(func() { l.value, l.size, l.err = c.fetch(context.Background(), key) }); p != nil {
		l.err = fmt.Errorf("loading the schema panicked: %v", p.Value)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(l.done)
	if l.err != nil {
		l.failed = time.Now()
		return
	}
	delete(c.loads, key)
	c.values[key] = l
	c.order = append(c.order, key)
	c.size += l.size
	for len(c.order) > maxEntries || c.size > c.maxBytes && len(c.order) > 1 { // always keep the newest value, whatever its size
		oldest := c.order[0]
		c.order = c.order[1:]
		c.size -= c.values[oldest].size
		delete(c.values, oldest)
	}
}

func (l *load[V]) expired() bool { return !l.failed.IsZero() && time.Since(l.failed) >= retryDelay }
