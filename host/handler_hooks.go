// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/fate"
)

// maxQueuedHooks is the number of queued hook calls at which dispatch pauses. It absorbs
// bursts while bounding the memory of copied messages.
const maxQueuedHooks = 1024

const hookQueuePoll = 5 * time.Millisecond

// hooks runs a subscription's AfterSettle and OnFinalFailure callbacks on a separate
// goroutine, which exits whenever the queue is empty.
type hooks struct {
	log            *slog.Logger
	afterSettle    func(context.Context, Settled)
	onFinalFailure func(context.Context, Failure)
	base           Settled // the endpoint and subscription names, copied into each call
	deadLetterTo   core.Destination
	ctx            context.Context //nolint:containedctx // passed to the hooks; cancelled by shutdown
	cancel         context.CancelFunc

	mu      sync.Mutex
	queue   []hookCall // pending calls; the first is at the index in the field head
	head    int
	running bool          // the worker goroutine is running
	idle    chan struct{} // closed when the queue empties; nil unless the method drain is waiting
	closed  bool          // set once the method drain has finished; no more calls run
	missed  int           // the number of calls that arrived after the queue was closed
}

type hookCall struct {
	settled Settled
	lost    bool
	final   bool
}

// newHooks returns the hooks of a subscription, nil if it has none.
func newHooks(s *servedSubscription) *hooks {
	rules := s.rules()
	if rules.afterSettle == nil && rules.onFinalFailure == nil {
		return nil
	}
	h := &hooks{
		log: s.endpoint.log.With("subscription", s.config.name), afterSettle: rules.afterSettle, onFinalFailure: rules.onFinalFailure,
		base: Settled{Endpoint: s.endpoint.config.name, Subscription: s.config.name}, deadLetterTo: s.deadLetterRoute.To,
	}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// backpressure returns how long dispatch must wait, or 0 if the queue has room.
func (h *hooks) backpressure() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.queue)-h.head >= maxQueuedHooks {
		return hookQueuePoll
	}
	return 0
}

// needsMessage reports whether a hook may need the message of a delivery with this plan.
func (h *hooks) needsMessage(result *settlement.HandlerResult, p *fate.Plan) bool {
	switch result.Outcome.Kind {
	case core.OutcomeLeave, core.OutcomeFailFast:
		return p.Notes&fate.NoteOverCap != 0
	case core.OutcomeAck:
		return h.afterSettle != nil
	}
	return true
}

// finished queues the hook calls for a settled delivery. It implements
// engine.Options.Finished.
func (h *hooks) finished(f *settlement.Finished) {
	switch f.Handler.Outcome.Kind {
	case core.OutcomeLeave, core.OutcomeFailFast:
		if !f.Over { // a message over the attempt limit ran no handler, so ignore its Outcome
			return
		}
	}
	c := hookCall{settled: h.base, lost: f.Lost, final: isFinalFailure(f)}
	if h.afterSettle == nil && !c.final {
		return
	}
	c.settled.Message, c.settled.Attempt = f.Delivery.Message, f.Delivery.Number
	c.settled.Outcome, c.settled.Err, c.settled.Result, c.settled.Took = f.Handler.Outcome, f.Handler.Err, Result(f.Result), f.Took
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		h.missed++
		return
	}
	h.queue = append(h.queue, c)
	if !h.running {
		h.running = true
		go h.work()
	}
}

// isFinalFailure reports whether the message failed and will not be retried.
func isFinalFailure(f *settlement.Finished) bool {
	switch {
	case f.Lost, f.Result == settlement.ResultDeadLettered:
		return true
	case f.Result == settlement.ResultDropped:
		return f.Handler.Outcome.Kind != core.OutcomeAck || f.Over
	}
	return false
}

// next dequeues a call. It returns false if the queue is empty or closed.
func (h *hooks) next() (hookCall, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed || h.head == len(h.queue) {
		h.queue, h.head, h.running = h.queue[:0], 0, false
		if h.idle != nil {
			close(h.idle)
			h.idle = nil
		}
		return hookCall{}, false
	}
	c := h.queue[h.head]
	h.queue[h.head] = hookCall{}
	h.head++
	if h.head == maxQueuedHooks { // compact the queue
		h.queue = append(h.queue[:0], h.queue[h.head:]...)
		h.head = 0
	}
	return c, true
}

// work runs queued calls until none is left. It restarts itself if a hook calls
// runtime.Goexit.
func (h *hooks) work() {
	returned := false
	defer func() {
		if !returned {
			h.log.Error("hook ended its goroutine with runtime.Goexit")
			go h.work()
		}
	}()
	for {
		c, ok := h.next()
		if !ok {
			break
		}
		if h.afterSettle != nil {
			h.call("AfterSettle", func() { h.afterSettle(h.ctx, c.settled) })
		}
		if h.onFinalFailure != nil && c.final {
			failure := Failure{Settled: c.settled, Lost: c.lost}
			if c.settled.Result == ResultDeadLettered {
				failure.DeadLetter = h.deadLetterTo
			}
			h.call("OnFinalFailure", func() { h.onFinalFailure(h.ctx, failure) })
		}
	}
	returned = true
}

func (h *hooks) call(rule string, f func()) {
	if p := guard.Call(f); p != nil {
		h.log.Error("hook panicked", "rule", rule, "panic", p.Value, "stack", p.Stack)
	}
}

// drain waits until the queue is empty or ctx is done, then cancels the hooks' context.
// It returns the number of calls that did not finish.
func (h *hooks) drain(ctx context.Context) int {
	h.mu.Lock()
	if h.running {
		idle := make(chan struct{})
		h.idle = idle
		h.mu.Unlock()
		select {
		case <-idle:
		case <-ctx.Done():
		}
		h.mu.Lock()
	}
	defer h.mu.Unlock()
	h.closed = true
	h.cancel()
	unfinished := h.pendingLocked()
	h.queue, h.head = nil, 0
	return unfinished
}

func (h *hooks) missedCalls() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.missed
}

// pending returns the number of queued and running calls.
func (h *hooks) pending() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return uint64(h.pendingLocked())
}

func (h *hooks) pendingLocked() int {
	n := len(h.queue) - h.head
	if h.running {
		n++
	}
	return n
}
