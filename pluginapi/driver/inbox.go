// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
)

// With cumulative acks, reading pauses at this many uncommitted messages. A crash or a rebalance
// repeats no more than that, however long one handler takes.
const (
	minUncommitted     = 4096
	uncommittedWindows = 4 // raises the limit for large windows
)

// inbox connects two goroutines: Poll fills it, and the SDK's Receive empties it. Poll fetches
// only while Receive waits with room, so the buffer holds at most one fetch.
type inbox struct {
	caps  core.Capabilities
	log   *slog.Logger
	limit int // of uncommitted messages; 0 without cumulative acks

	toReceive chan struct{}
	toPoll    chan struct{}

	// settling is held during Session.Settle, so that a revoke can wait for it. Lock it before mu.
	settling sync.Mutex

	mu      sync.Mutex
	ledger  ledger
	next    pluginapi.Batch      // not yet received
	spare   []pluginapi.Delivery // the previous batch, which the SDK no longer uses
	err     error                // ends the subscription after next
	demand  pluginapi.Room       // of the waiting Receive
	stalled bool                 // the limit was reached and logged

	fetching    bool
	found       bool            // the current fetch has called Put
	fetchCtx    context.Context //nolint:containedctx // reused until canceled
	cancelFetch context.CancelFunc
}

func newInbox(caps core.Capabilities, r pluginapi.Registration, log *slog.Logger) *inbox {
	in := &inbox{caps: caps, log: log.With("subscription", r.Name), toReceive: make(chan struct{}, 1), toPoll: make(chan struct{}, 1)}
	in.ledger = newLedger(caps, in.expire)
	if caps.Ack == core.AckCumulative {
		in.limit = max(minUncommitted, uncommittedWindows*r.MaxWindow)
	}
	return in
}

// receive implements the SDK's Receive.
func (in *inbox) receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	if room.Messages == 0 {
		in.interruptFetch()
	}
	for {
		if b, ok, err := in.take(room, true); ok {
			return b, err
		}
		signal(in.toPoll)
		select {
		case <-in.toReceive:
			continue
		case <-ctx.Done():
		}
		// This may be the last call, so a source that never redelivers must hand over what it has.
		if in.caps.Unsettled == core.UnsettledLost {
			_ = in.awaitIdle(context.WithoutCancel(ctx)) // the SDK limits this wait
		}
		b, _, _ := in.take(room, false)
		return b, ctx.Err()
	}
}

// take returns the next batch. If there is none and the caller will wait, it asks Poll for more.
func (in *inbox) take(room pluginapi.Room, waiting bool) (b pluginapi.Batch, ok bool, err error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	b.Voids, b.Reports = in.ledger.takeVoids(), in.next.Reports
	if len(b.Voids) > 0 && in.caps.Unsettled != core.UnsettledLost {
		in.next.Deliveries = slices.DeleteFunc(in.next.Deliveries, func(d pluginapi.Delivery) bool { return d.Handle.(*entry).void() })
	}
	in.next.Reports = nil
	all, n := in.next.Deliveries, 0
	for bytes := int64(0); n < min(len(all), room.Messages) && bytes < room.Bytes; n++ {
		bytes += int64(all[n].Message.Size())
	}
	clear(in.spare)
	if b.Deliveries = all[:n]; n == len(all) {
		in.next.Deliveries, in.spare = in.spare[:0], all
		b.CaughtUp, in.next.CaughtUp, err = in.next.CaughtUp, false, in.err
	} else {
		in.next.Deliveries, in.spare = all[n:], all[:n:n]
	}
	ok = len(b.Voids)+len(b.Reports)+n > 0 || b.CaughtUp || err != nil
	if in.demand = (pluginapi.Room{}); waiting && !ok {
		in.demand = room
	}
	return b, ok, err
}

// beginFetch waits until the host has room, and returns the arguments for fetch. It reports
// false if ctx ends first.
func (in *inbox) beginFetch(ctx context.Context) (context.Context, pluginapi.Room, bool) {
	for ctx.Err() == nil {
		in.mu.Lock()
		room := in.room()
		if in.fetching, in.found = room.Messages > 0, false; in.fetching && (in.fetchCtx == nil || in.fetchCtx.Err() != nil) {
			in.fetchCtx, in.cancelFetch = context.WithCancel(ctx)
		}
		fetchCtx := in.fetchCtx
		in.mu.Unlock()
		if room.Messages > 0 {
			return fetchCtx, room, true
		}
		select {
		case <-in.toPoll:
		case <-ctx.Done():
		}
	}
	return nil, pluginapi.Room{}, false
}

// room returns the demand, within the limit of uncommitted messages. in.mu is held.
func (in *inbox) room() pluginapi.Room {
	room := in.demand
	if in.limit == 0 || room.Messages == 0 {
		return room
	}
	room.Messages = min(room.Messages, in.limit-in.ledger.open)
	switch {
	case in.ledger.open < in.limit/2:
		in.stalled = false
	case room.Messages <= 0 && !in.stalled:
		in.stalled = true
		in.log.Warn("reading is paused until an earlier message is acked; add a journal so that retries do not hold back commits, or raise the window",
			"uncommitted", in.ledger.open)
	}
	return room
}

// endFetch reports whether the fetch found messages.
func (in *inbox) endFetch() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.fetching = false; in.fetchCtx.Err() != nil {
		signal(in.toReceive) // for awaitIdle
	}
	return in.found
}

// interruptFetch withdraws the demand, and reports whether a fetch is still running.
func (in *inbox) interruptFetch() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.demand = (pluginapi.Room{}); in.fetching {
		in.cancelFetch()
	}
	return in.fetching
}

// awaitIdle interrupts the fetch and waits for it. Only the SDK's receiving goroutine calls it.
func (in *inbox) awaitIdle(ctx context.Context) error {
	for in.interruptFetch() {
		select {
		case <-in.toReceive:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// update makes a change that Receive must see.
func (in *inbox) update(change func()) {
	in.mu.Lock()
	defer in.mu.Unlock()
	change()
	signal(in.toReceive)
}

func (in *inbox) put(deliveries []pluginapi.Delivery) {
	if len(deliveries) == 0 {
		return
	}
	in.update(func() {
		first := len(in.next.Deliveries)
		in.next.Deliveries = append(in.next.Deliveries, deliveries...)
		in.ledger.add(in.next.Deliveries[first:])
		in.found, in.next.CaughtUp, in.demand = true, false, pluginapi.Room{}
	})
}

func (in *inbox) report(r pluginapi.Report) {
	in.update(func() { in.next.Reports, in.demand = append(in.next.Reports, r), pluginapi.Room{} })
}

func (in *inbox) markCaughtUp() { in.update(func() { in.next.CaughtUp = true }) }

func (in *inbox) end(err error) { in.update(func() { in.err = err }) }

func (in *inbox) expire(l *lease) { in.update(func() { in.ledger.expire(l) }) }

func (in *inbox) revoke(scope string) {
	in.update(func() { in.ledger.revoke(scope) })
	in.awaitSettle()
}

func (in *inbox) revokeAll(returns bool) {
	in.update(func() { in.ledger.revokeAll(returns) })
	in.awaitSettle()
}

// awaitSettle waits for a running Session.Settle, which may have verdicts for revoked deliveries.
func (in *inbox) awaitSettle() {
	in.settling.Lock()
	defer in.settling.Unlock()
}

// settled records the results of verdicts.
func (in *inbox) settled(vs []pluginapi.Verdict, results []pluginapi.Result) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for i := range vs {
		in.ledger.settle(&vs[i], results[i].Status)
	}
	if in.limit > 0 {
		signal(in.toPoll)
	}
	if in.ledger.hasVoids() {
		signal(in.toReceive)
	}
}

// release forgets deliveries that get no verdict. With cumulative acks they stay uncommitted.
func (in *inbox) release(handles []any) {
	if in.limit > 0 {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, h := range handles {
		in.ledger.finish(h.(*entry))
	}
}

func (in *inbox) uncommitted() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.limit == 0 {
		return 0
	}
	return in.ledger.open
}

// reset forgets all deliveries without telling the host, and returns how many were buffered.
func (in *inbox) reset() int {
	in.mu.Lock()
	defer in.mu.Unlock()
	buffered := len(in.next.Deliveries)
	in.ledger.revokeAll(false)
	in.ledger.takeVoids()
	in.next = pluginapi.Batch{}
	return buffered
}
