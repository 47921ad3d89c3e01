// SPDX-License-Identifier: Apache-2.0

package dispatch

import (
	"context"
	"errors"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/health/stall"
	"github.com/longshore-go/longshore/host/internal/pluginio/stream"
	"github.com/longshore-go/longshore/internal/fate"
)

// ErrExited is the error of a handler that did not return.
var ErrExited = errors.New("handler ended its goroutine with runtime.Goexit; " +
	"t.FailNow and t.Fatal do so: call them in the test's own goroutine")

// worker runs one delivery or batch at a time.
type worker struct {
	d     *Dispatcher
	s     *settlement.Settlement // the settlement of the current delivery, or a spare one
	job   job
	keys  ownedKeys
	batch batch
	call  userCall
	watch stopwatch
	leave func() // ends the isolation of a message that may crash the host

	retryBegan time.Time // when the current job was taken, if it is from the journal and queue.newFirst is set

	running runningCall // the current handler call; guarded by the lock

	// ctx is the context for this worker's handlers. It is replaced after the reassignment of a message has
	// cancelled it.
	ctx    context.Context //nolint:containedctx // outlives a handler, which saves an allocation for each
	cancel context.CancelCauseFunc
}

// userCall says which user code a worker is in, in case that calls runtime.Goexit.
type userCall uint8

const (
	callNone userCall = iota
	callSingle
	callBatch
)

func newWorker(d *Dispatcher) *worker {
	w := &worker{d: d, s: d.executor.Get()}
	w.ctx, w.cancel = context.WithCancelCause(d.ctx)
	d.workers.all = append(d.workers.all, w)
	return w
}

// reassigned reports whether the worker's handler was cancelled with settlement.ErrReassigned.
func (w *worker) reassigned() bool {
	return w.ctx.Err() != nil && errors.Is(context.Cause(w.ctx), settlement.ErrReassigned)
}

// interrupted reports whether a handler's result was caused by a reassignment's cancellation.
func (w *worker) interrupted(r *settlement.HandlerResult) bool {
	return r.Outcome.Kind == core.OutcomeLeave && w.reassigned()
}

// renewContext prepares w.ctx for the next handler.
func (w *worker) renewContext() {
	if w.reassigned() {
		w.ctx, w.cancel = context.WithCancelCause(w.d.ctx)
	}
}

func (w *worker) run() {
	defer func() {
		if w.call != callNone {
			stack := string(debug.Stack())
			w.d.workers.goroutines.Go(func() { w.recoverExit(stack) })
		}
	}()
	if w.d.c.Batch != nil {
		for w.gather() {
			w.handleBatch()
		}
		return
	}
	for w.next() {
		if w.job.diverted {
			w.divert()
			continue
		}
		var result settlement.HandlerResult
		if !w.open() {
			w.settle(&result)
			continue
		}
		if !w.reassigned() {
			w.call = callSingle
			result = w.d.c.Handle(w.ctx, &w.s.Delivery)
			w.call = callNone
		}
		w.finishCall(&result)
	}
}

// divert stores or republishes the current job without running it. The caller does not hold the lock.
func (w *worker) divert() {
	var due time.Time
	if x := w.job.extra; x != nil && w.job.moved {
		due = x.due
	}
	if !w.s.Divert(due) {
		w.s = w.d.executor.Get()
	}
}

// next waits for a delivery. It returns false when the dispatcher is closed.
func (w *worker) next() (ok bool) {
	d := w.d
	d.mu.Lock()
	d.queue.release(&w.keys)
	w.endCall()
	w.endRetry()
	w.running = runningCall{}
	for !d.closed() {
		if w.job, ok = d.take(w.s, &w.keys); ok {
			if d.queue.newFirst && w.job.item.Origin != stream.FromPlugin && !w.job.isSpooled() {
				w.retryBegan = time.Now()
			}
			w.renewContext()
			if !w.job.diverted {
				w.s.Run(w.cancel)
				w.running.first = w.s
			}
			w.startCall(1)
			d.Wake()
			break
		}
		w.sleep()
	}
	d.mu.Unlock()
	return ok
}

// endRetry gives new arrivals as much of the workers' time as the worker's last job from the journal has used.
func (w *worker) endRetry() {
	if w.retryBegan.IsZero() {
		return
	}
	q, now := &w.d.queue, time.Now()
	if until := now.Add(now.Sub(w.retryBegan) / time.Duration(w.d.c.Workers)); until.After(q.newUntil) {
		q.newUntil = until
	}
	w.retryBegan = time.Time{}
}

// sleep releases the lock until there may be work.
func (w *worker) sleep() {
	w.reportPace()
	w.d.wakeRescuer()
	w.d.executor.Source.FlushAcks()
	p := &w.d.workers
	p.idle++
	w.d.mu.Unlock()
	select {
	case <-p.work:
	case <-p.closed:
	}
	w.d.mu.Lock()
	p.idle--
}

// open prepares the current delivery and reports whether its handler may run.
func (w *worker) open() (run bool) {
	if x := w.job.extra; x != nil {
		w.s.Delivery.KeyErr, w.s.Delivery.Snoozes, w.s.SnoozeTime = x.keyErr, x.snoozes, x.snoozedFor
	}
	if w.s.Open() {
		w.leave, run = w.s.Isolate(w.d.c.Batch != nil)
	}
	if w.leave != nil { // Isolate can take long, and the process may have frozen meanwhile
		w.s.CancelIfReassigned()
	}
	return run
}

// endIsolation tells crash detection that the handler call is over. The caller does not hold the lock.
func (w *worker) endIsolation() {
	if w.leave != nil {
		w.leave()
		w.leave = nil
	}
}

// finishCall settles a handler's result. If a reassignment interrupted the handler, it puts the
// delivery back instead.
func (w *worker) finishCall(r *settlement.HandlerResult) {
	if w.reassigned() {
		w.d.returnOutlasting(w.job)
	}
	if w.interrupted(r) {
		w.endIsolation()
		w.d.putBack(w.job, w.s, 0)
		return
	}
	w.settle(r)
}

func (w *worker) settle(r *settlement.HandlerResult) {
	w.endIsolation()
	if !w.settleJob(w.job, w.s, r) {
		w.s = w.d.executor.Get()
	}
}

// settleJob decides and carries out what happens to a delivery, and reports whether s can be reused.
// The caller does not hold the lock.
func (w *worker) settleJob(j job, s *settlement.Settlement, r *settlement.HandlerResult) (reusable bool) {
	f := s.Decide(r, j.probesUnacked)
	if givingUp := w.d.c.GivingUp; f.Action == fate.GiveUp && givingUp != nil {
		if err := givingUp(w.ctx, &s.Delivery, r.Outcome); err != nil {
			f = s.Postpone(r, err)
		}
	}
	if f.Action == fate.Snooze || f.Action == fate.WaitUnacked {
		w.d.snooze(j, s, *r, f)
		return true
	}
	return s.Settle(r)
}

// recoverExit settles the current call and restarts the worker, after user code has called runtime.Goexit.
func (w *worker) recoverExit(stack string) {
	c, call := &w.d.c, w.call
	w.call = callNone
	result := settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry, Cause: core.CausePanic}, Err: ErrExited}
	b := &w.batch
	if call == callBatch {
		for i := range b.results {
			b.results[i] = result
		}
		if c.Batch.Exited != nil {
			c.Batch.Exited(w.ctx, b.deliveries, b.results)
		}
		for i := range b.results {
			b.results[i].Stack = stack
		}
		w.settleBatch()
	} else {
		if c.Exited != nil {
			result = c.Exited(w.ctx, &w.s.Delivery)
		}
		result.Stack = stack
		w.finishCall(&result)
	}
	w.run()
}

// runningCall is a worker's current handler call. SampleHandlers times it, so that the worker does not have
// to read the clock.
type runningCall struct {
	first    *settlement.Settlement // the settlement of the call's first message; nil between calls
	messages int
	since    time.Time // when SampleHandlers first saw the call
	samples  int
}

// SampleHandlers notes the running handlers, and logs those that have now run for a minute. Call
// it every stall.Interval.
func (d *Dispatcher) SampleHandlers() {
	for _, w := range d.workers.all {
		c := &w.running
		if c.first == nil {
			continue
		}
		if c.samples == 0 {
			c.since = time.Now()
		}
		if c.samples == stall.Samples {
			w.keys.hung = true
			if w.d.c.Batch == nil && w.job.key != nil { // its next message need not wait as long again to count as stuck
				w.job.key.markWaiting()
			}
			d.logSlow(*c)
		}
		c.samples++
	}
}

func (d *Dispatcher) logSlow(c runningCall) {
	id := c.first.Identify()
	if id == nil {
		return
	}
	d.mu.After(func() {
		attrs := []any{"message_id", id(), "duration", time.Since(c.since).Round(time.Second)}
		if d.c.Batch != nil {
			attrs = append(attrs, "count", c.messages)
		}
		lograte.Log(d.executor.Sender.Log, slog.LevelWarn, fate.LogSlow, "handler is still running", attrs...)
	})
}

// Unstarted returns how many deliveries are queued while no handler runs, unless a hold or a snooze
// explains that. lookup means that the first delivery waits for a journal lookup.
func (d *Dispatcher) Unstarted() (n int, lookup bool) {
	if d.Held().Has(QueueStalls) || len(d.snoozed) > 0 || !d.executor.Idle() {
		return 0, false
	}
	q := &d.queue
	return q.len(), q.arrived.len() > 0 && !q.arrived.first().lookup.Done()
}

// OldestHandler returns when SampleHandlers first saw the oldest running handler, or zero.
func (d *Dispatcher) OldestHandler() (since time.Time) {
	for _, w := range d.workers.all {
		since = clock.Earliest(since, w.running.since)
	}
	return since
}
