// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/fate"
)

// Batch describes a handler that takes several deliveries per call. Its functions
// recover panics.
type Batch struct {
	Max  int           // the most deliveries in one call
	Wait time.Duration // how long a partial batch waits after its first delivery
	// Open decodes a delivery into d.Value. If it returns false, the delivery is settled
	// with the result and stays out of the batch.
	Open func(ctx context.Context, d *settlement.Delivery) (settlement.HandlerResult, bool)
	// Handle fills in one result per delivery. It returns how many results the user's
	// function gave, or -1 if it gave no list.
	Handle func(ctx context.Context, ds []*settlement.Delivery, results []settlement.HandlerResult) int
	// Exited fills in the results if Handle calls runtime.Goexit; see Config.Exited.
	Exited func(ctx context.Context, ds []*settlement.Delivery, results []settlement.HandlerResult)
}

// batch is a worker's current batch. While it fills, Sweep may remove members.
type batch struct {
	members    []member
	since      time.Time
	timer      *time.Timer
	deliveries []*settlement.Delivery
	results    []settlement.HandlerResult
}

type member struct {
	job job
	s   *settlement.Settlement
}

// removeFunc removes the matching members, and reports whether there were any.
func (b *batch) removeFunc(match func(job) bool) bool {
	n := len(b.members)
	b.members = slices.DeleteFunc(b.members, func(m member) bool {
		if !match(m.job) {
			return false
		}
		m.s.Suspend()
		return true
	})
	return len(b.members) < n
}

// gather fills the batch. It returns false when the dispatcher is closed.
func (w *worker) gather() bool {
	d, b := w.d, &w.batch
	d.mu.Lock() // not deferred, because Batch.Open runs unlocked and may call runtime.Goexit
	w.endCall()
	w.running = runningCall{}
	w.renewContext()
	for !d.closed() {
		if d.gathering != b && (d.gathering != nil || !d.queue.ready() || d.Held().Has(Starts)) {
			w.sleep()
			continue
		}
		d.gathering = b
		if w.mustDissolveBatch() {
			w.dissolveBatch()
		}
		if len(b.members) < d.c.Batch.Max && w.addToBatch() && w.leave == nil {
			continue
		}
		d.resize()
		switch wait := w.batchWait(); {
		case len(b.members) == 0:
			d.gathering = nil
			d.queue.release(&w.keys)
		case w.leave == nil && w.mustDissolveBatch(): // the next iteration puts the members back in the queue
		case w.leave == nil && (wait > 0 || d.Held().Has(Batches)): // wait for more, unless the message must run alone for crash detection
			w.awaitMore(wait)
		default:
			d.gathering = nil
			for _, m := range b.members {
				d.breaker.startProbe(m.s, m.job.item) // the message may have joined before the breaker opened
				m.s.Run(w.cancel)
			}
			w.startCall(len(b.members))
			w.running.first, w.running.messages = b.members[0].s, len(b.members)
			d.Wake()
			d.mu.Unlock()
			return true
		}
	}
	d.mu.Unlock()
	return false
}

// addToBatch takes the next delivery, if there is one, and decodes it with the lock released.
func (w *worker) addToBatch() (took bool) {
	d, b := w.d, &w.batch
	w.job, took = d.take(w.s, &w.keys)
	if !took {
		return false
	}
	d.mu.Unlock()
	if w.job.diverted {
		w.divert()
		d.mu.Lock()
		return true
	}
	var result settlement.HandlerResult
	joins := w.open()
	if joins {
		w.call = callSingle
		result, joins = d.c.Batch.Open(d.ctx, &w.s.Delivery)
		w.call = callNone
	}
	if !joins {
		w.settle(&result)
	}
	d.mu.Lock()
	if joins && w.leave == nil && (d.needsRescue(w.job) || d.executor.NeedsRescue(w.job.item)) {
		d.markRescues(w.job) // shutdown has begun or advanced meanwhile
	}
	switch {
	case !joins:
	case d.discard(w.job): // the job was discarded, because it must no longer start
		w.s.Suspend()
		if w.leave != nil {
			d.mu.Unlock()
			w.endIsolation()
			d.mu.Lock()
		}
	default:
		b.members = append(b.members, member{w.job, w.s})
		if len(b.members) == 1 {
			b.since = time.Now()
		}
		w.s = d.executor.Get()
	}
	return true
}

// mustDissolveBatch reports whether the batch has members that must not run, because a move has begun.
func (w *worker) mustDissolveBatch() bool { return w.d.moving && len(w.batch.members) > 0 }

// dissolveBatch puts the members of an unfinished batch back in the queue. It releases the lock.
func (w *worker) dissolveBatch() {
	d, members := w.d, w.batch.members
	w.batch.members = nil
	d.mu.Unlock()
	for _, m := range members {
		d.putBack(m.job, m.s, 0)
		d.executor.Put(m.s)
	}
	d.mu.Lock()
}

// batchWait returns how much longer the batch waits for more deliveries.
func (w *worker) batchWait() time.Duration {
	d, b := w.d, &w.batch
	if len(b.members) >= d.c.Batch.Max || !d.running() || d.breaker.state == CircuitHalfOpen || !w.batchCanGrow() {
		return 0
	}
	if slices.ContainsFunc(b.members, func(m member) bool { return m.job.item.Leaving() }) {
		return 0
	}
	return time.Until(b.since.Add(d.c.Batch.Wait))
}

// batchCanGrow reports whether more deliveries can arrive, or queued ones wait for the rate limit.
func (w *worker) batchCanGrow() bool {
	d := w.d
	if !d.executor.Source.Exhausted() {
		return true
	}
	return d.limiter.throttled && (d.queue.ready() || w.keys.hasBacklog())
}

// awaitMore releases the lock until something changes or a positive timeout passes.
func (w *worker) awaitMore(timeout time.Duration) {
	var expired <-chan time.Time
	b := &w.batch
	if timeout > 0 {
		if b.timer == nil {
			b.timer = time.NewTimer(timeout)
		} else {
			b.timer.Reset(timeout)
		}
		expired = b.timer.C
	}
	w.d.mu.Unlock()
	select {
	case <-w.d.workers.more:
	case <-w.d.workers.closed:
	case <-expired:
	}
	w.d.mu.Lock()
}

func (w *worker) handleBatch() {
	d, b := w.d, &w.batch
	for _, m := range b.members {
		b.deliveries = append(b.deliveries, &m.s.Delivery)
		b.results = append(b.results, settlement.HandlerResult{})
	}
	if w.leave == nil {
		w.leave = d.executor.EnterBatch()
	}
	if w.leave != nil { // as in open
		b.members[0].s.CancelIfReassigned()
	}
	if w.reassigned() {
		w.settleBatch()
		return
	}
	w.call = callBatch
	n := d.c.Batch.Handle(w.ctx, b.deliveries, b.results)
	w.call = callNone
	if n >= 0 && n != len(b.members) {
		LogWrongLength(d.executor.Sender.Log, len(b.members), n)
	}
	w.settleBatch()
}

// LogWrongLength logs that a batch handler did not return one result for each message.
func LogWrongLength(log *slog.Logger, expected, returned int) {
	lograte.Log(log, slog.LevelError, fate.LogLength,
		"batch handler returned the wrong number of results; messages without one are retried and extra results are ignored",
		"expected", expected, "returned", returned)
}

func (w *worker) settleBatch() {
	w.endIsolation()
	d, b := w.d, &w.batch
	if w.reassigned() {
		jobs := make([]job, len(b.members))
		for i, m := range b.members {
			jobs[i] = m.job
		}
		d.returnOutlasting(jobs...)
	}
	for i, m := range b.members {
		r := &b.results[i]
		r.PanicLogged = i > 0 && r.Stack != "" && r.Stack == b.results[i-1].Stack
		if w.interrupted(r) {
			d.putBack(m.job, m.s, 0)
			d.executor.Put(m.s)
		} else if w.settleJob(m.job, m.s, r) {
			d.executor.Put(m.s)
		}
	}
	clear(b.members)
	clear(b.deliveries)
	clear(b.results)
	b.members, b.deliveries, b.results = b.members[:0], b.deliveries[:0], b.results[:0]
	d.mu.Lock()
	defer d.mu.Unlock()
	d.queue.release(&w.keys)
	d.Wake()
}
