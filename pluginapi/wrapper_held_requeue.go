// SPDX-License-Identifier: Apache-2.0

package pluginapi

import (
	"container/heap"
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// requeueRetryDelay is how long Held waits before it retries a failed requeue.
const requeueRetryDelay = time.Second

// run requeues deliveries as they become due, until ctx is done.
func (h *held) run(ctx context.Context) {
	defer close(h.stopped)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		due, wait := h.popDue(time.Now())
		if len(due) > 0 {
			h.requeue(ctx, due)
			continue
		}
		timer.Reset(wait)
		select {
		case <-timer.C:
		case <-h.dueChanged:
		case <-ctx.Done():
			return
		}
		if ctx.Err() != nil {
			return
		}
	}
}

// stopHolding empties the heap and stops the requeue goroutine. It reports whether the
// goroutine exited before ctx was done.
func (h *held) stopHolding(ctx context.Context) bool {
	h.mu.Lock()
	h.closed = true
	h.recordHeldAtShutdown(h.heap...)
	h.heap, h.unaccepted, h.acceptedCount = nil, nil, 0
	stop, stopped := h.stop, h.stopped
	h.mu.Unlock()
	if stop == nil {
		return true
	}
	stop()
	return monitor.Await(ctx, stopped)
}

// recordHeldAtShutdown saves the handles of entries that will not be requeued, for Finish.
// The caller holds h.mu.
func (h *held) recordHeldAtShutdown(entries ...*heldEntry) {
	for _, entry := range entries {
		h.heldAtShutdown = append(h.heldAtShutdown, entry.verdict.Handle)
	}
}

// popDue removes and returns the due entries in order. It also returns the time until
// the next entry is due.
func (h *held) popDue(now time.Time) ([]*heldEntry, time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var due []*heldEntry
	for len(h.heap) > 0 && !h.heap[0].due.After(now) {
		entry := h.heap[0]
		h.remove(entry)
		due = append(due, entry)
	}
	if len(h.heap) == 0 {
		return due, time.Hour
	}
	return due, h.heap[0].due.Sub(now)
}

// requeue sends the requeues of due entries to the source. A requeue that fails is
// reported and retried.
func (h *held) requeue(ctx context.Context, due []*heldEntry) {
	if !h.lockSource(ctx) {
		h.mu.Lock()
		h.recordHeldAtShutdown(due...)
		h.mu.Unlock()
		return
	}
	vs := make([]Verdict, len(due))
	for i, entry := range due {
		vs[i] = entry.verdict
	}
	rs := h.settleSource(ctx, vs)
	h.unlockSource()
	h.mu.Lock()
	var ids []uint64
	for _, entry := range due {
		var r Result
		r, rs = popResult(rs)
		switch {
		case r.Status == ResultDone || r.Status == ResultStale:
			if !entry.accepted {
				ids = append(ids, entry.verdict.id)
			}
		case h.closed:
			h.recordHeldAtShutdown(entry)
		default:
			h.retryLater(entry, r)
		}
	}
	ids = append(ids, h.acceptUpToLimit()...)
	h.mu.Unlock()
	h.notifyAccepted(ids)
}

// retryLater queues a report for a failed requeue and puts the entry back on the heap.
// The caller holds h.mu.
func (h *held) retryLater(entry *heldEntry, r Result) {
	_, fault := resultToWire(r)
	if fault == nil {
		fault = newFault(core.FaultUnsupported, "requeue: the source rejected the request")
	}
	h.reports = append(h.reports, Report{Fault: fault})
	if len(h.reports) > maxQueuedEvents {
		h.reports = h.reports[1:]
	}
	entry.due = time.Now().Add(requeueRetryDelay)
	heap.Push(&h.heap, entry)
	if entry.accepted {
		h.acceptedCount++
	} else {
		h.unaccepted = append(h.unaccepted, entry)
	}
}
