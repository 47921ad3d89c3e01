// SPDX-License-Identifier: Apache-2.0

package conform

import (
	"context"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
)

// Collector records the messages that reach the case's destination.
type Collector struct {
	t    *Trial
	stop func()
	once sync.Once

	mu       sync.Mutex
	changed  chan struct{}
	arrivals []Arrival
	err      error
}

// Arrival is one message that reached the destination.
type Arrival struct {
	core.Message
	Key string
	At  time.Time
}

// Collect starts recording the messages that reach the case's destination. It uses
// Subject.Collect if set. Otherwise it subscribes through p and acks each delivery.
func (t *Trial) Collect(p *Process) *Collector {
	c := &Collector{t: t, changed: make(chan struct{})}
	if t.Subject.Collect == nil {
		c.collectFromPlugin(p)
		return c
	}
	ctx, cancel := context.WithCancel(t.Ctx)
	ready := make(chan struct{})
	var once sync.Once
	var wait sync.WaitGroup
	wait.Go(func() {
		err := t.callHook(ctx, func() error {
			return t.Subject.Collect(ctx, t.place(p, t.Destination()), func() { once.Do(func() { close(ready) }) }, c.add)
		})
		if err != nil && ctx.Err() == nil {
			c.fail(err)
		}
		once.Do(func() { close(ready) })
	})
	c.stop = func() {
		cancel()
		wait.Wait()
	}
	t.cleanup(c.stop)
	limit, end := t.stepContext()
	defer end()
	select {
	case <-ready:
	case <-limit.Done():
		t.abortf(fixTestSetup, "the collector was not ready within %v", t.Subject.Wait)
	}
	return c
}

func (c *Collector) collectFromPlugin(p *Process) {
	s := p.Subscribe()
	done := make(chan struct{})
	var wait sync.WaitGroup
	wait.Go(func() {
		for {
			next := s.nextChange()
			s.mu.Lock()
			ds, streamEnded := s.queue, s.streamDone
			s.queue = nil
			s.mu.Unlock()
			for _, d := range ds {
				s.Finish(d)
				c.add(d.Message)
			}
			if streamEnded {
				return
			}
			select {
			case <-next:
			case <-done:
				return
			case <-p.ctx.Done():
				return
			}
		}
	})
	c.stop = func() {
		close(done)
		wait.Wait()
		s.End()
	}
}

// Stop stops collecting. If the collector reads through the plugin, Stop first stops
// acking and then closes the subscription.
func (c *Collector) Stop() { c.once.Do(c.stop) }

func (c *Collector) add(m core.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arrivals = append(c.arrivals, Arrival{Message: m.Clone(), Key: keyOf(m.Payload), At: time.Now()})
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Collector) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Collector) nextChange() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

// Arrivals waits for at least n messages and returns all that have arrived. After a
// timeout it returns fewer.
func (c *Collector) Arrivals(n int) []Arrival {
	ctx, cancel := c.t.stepContext()
	defer cancel()
	eventually(ctx, c.nextChange, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.arrivals) >= n || c.err != nil
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		c.t.failf(fixTestSetup, "the collector failed: %v", c.err)
	}
	return append([]Arrival(nil), c.arrivals...)
}

// Await waits for every key and returns the first arrival of each, with the number of
// duplicates. A missing message ends the case.
func (c *Collector) Await(keys []string) (first map[string]Arrival, duplicates int) {
	tally := func() (map[string]Arrival, int) {
		first, duplicates := map[string]Arrival{}, 0
		for _, a := range c.arrivals {
			if _, ok := first[a.Key]; ok {
				duplicates++
			} else {
				first[a.Key] = a
			}
		}
		return first, duplicates
	}
	missing := func(first map[string]Arrival) (lost []string) {
		for _, k := range keys {
			if _, ok := first[k]; !ok {
				lost = append(lost, k)
			}
		}
		return lost
	}
	ctx, cancel := c.t.stepContext()
	defer cancel()
	eventually(ctx, c.nextChange, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		first, _ := tally()
		return len(missing(first)) == 0 || c.err != nil
	})
	c.mu.Lock()
	first, duplicates = tally()
	err := c.err
	c.mu.Unlock()
	if lost := missing(first); len(lost) > 0 {
		if err != nil {
			c.t.abortf(fixTestSetup, "the collector failed: %v", err)
		}
		c.t.abortf(c.t.withCaseFix(fixIfManyMiss), "%d of %d messages did not arrive within %v: %s", len(lost), len(keys), c.t.Subject.Wait, abbreviate(lost))
	}
	return first, duplicates
}
