// SPDX-License-Identifier: Apache-2.0

// Package clock runs many timers on one goroutine. Unlike time.AfterFunc it fires
// alarms with equal times in the order they were set, which keeps messages in order.
package clock

import (
	"cmp"
	"container/heap"
	"context"
	"sync"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

// Clock fires alarms in time order. Callers bound the number of alarms.
type Clock struct {
	mu     sync.Mutex
	alarms alarms
	sets   uint64

	wake chan struct{} // signaled when the earliest alarm changes
	stop context.CancelFunc
	done chan struct{}
}

// Alarm is one timer of a Clock.
type Alarm struct {
	// Fire runs on the clock's goroutine with no lock held. It must not block.
	Fire func()

	at    time.Time
	seq   uint64
	index int // heap position + 1; 0 when not set
}

// New starts a clock.
func New() *Clock {
	ctx, stop := context.WithCancel(context.Background())
	c := &Clock{wake: make(chan struct{}, 1), stop: stop, done: make(chan struct{})}
	go c.run(ctx)
	return c
}

// Set sets an alarm, or moves it if it is already set.
func (c *Clock) Set(a *Alarm, at time.Time) {
	c.mu.Lock()
	c.sets++
	a.at, a.seq = at, c.sets
	if a.index == 0 {
		heap.Push(&c.alarms, a)
	} else {
		heap.Fix(&c.alarms, a.index-1)
	}
	first := c.alarms[0] == a
	c.mu.Unlock()
	if first {
		monitor.Signal(c.wake)
	}
}

// Unset cancels an alarm. Its Fire may already be running.
func (c *Clock) Unset(a *Alarm) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.index != 0 {
		heap.Remove(&c.alarms, a.index-1)
	}
}

// Close stops the clock. No alarm fires after it returns.
func (c *Clock) Close() {
	c.stop()
	<-c.done
}

func (c *Clock) run(ctx context.Context) {
	defer close(c.done)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		switch due, wait := c.next(); {
		case due != nil:
			due.Fire()
			continue
		case wait > 0:
			timer.Reset(wait)
		default:
			timer.Stop()
		}
		select {
		case <-timer.C:
		case <-c.wake:
		case <-ctx.Done():
		}
	}
}

// next removes the first due alarm, or returns the time until one is due.
func (c *Clock) next() (*Alarm, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.alarms) == 0 {
		return nil, 0
	}
	if wait := time.Until(c.alarms[0].at); wait > 0 {
		return nil, wait
	}
	return heap.Pop(&c.alarms).(*Alarm), 0
}

// alarms implements heap.Interface.
type alarms []*Alarm

func (h alarms) Len() int { return len(h) }

func (h alarms) Less(i, j int) bool {
	return cmp.Or(h[i].at.Compare(h[j].at), cmp.Compare(h[i].seq, h[j].seq)) < 0
}

func (h alarms) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i+1, j+1
}

func (h *alarms) Push(x any) {
	a := x.(*Alarm)
	*h = append(*h, a)
	a.index = len(*h)
}

func (h *alarms) Pop() any {
	n := len(*h) - 1
	a := (*h)[n]
	(*h)[n] = nil
	*h = (*h)[:n]
	a.index = 0
	return a
}
