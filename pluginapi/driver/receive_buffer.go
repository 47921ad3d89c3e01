// SPDX-License-Identifier: Apache-2.0

package driver

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/pluginapi"
)

// With cumulative acks, reading pauses when too many messages are uncommitted. This
// bounds the duplicates after a crash or a rebalance, however long one handler takes.
const (
	minUncommitted     = 4096
	uncommittedWindows = 4 // the limit is at least this many of the host's largest windows
)

// receiveBuffer connects two goroutines: Poll fills it, and the SDK's Receive empties
// it. Poll fetches only while Receive waits with room, so the buffer holds at most one
// fetch, except during a search for missing messages (see gap).
type receiveBuffer struct {
	caps           core.Capabilities
	log            *slog.Logger
	maxUncommitted int // reading pauses at this many uncommitted messages; 0 without cumulative acks

	toReceive chan struct{}
	toPoll    chan struct{}
	toResend  chan struct{}
	toFlush   chan struct{} // signaled when an ack starts to wait for its batch

	// settling is locked during Session.Settle, so that a revoke can wait for that call. Lock it before mu.
	settling callLock
	// extensionWarnedAt is when a failed extension was last logged. The lock above guards it.
	extensionWarnedAt time.Time

	mu     sync.Mutex
	ledger ledger
	next   pluginapi.Batch      // deliveries and reports that Receive has not returned yet
	memory []pluginapi.Delivery // the backing array of next.Deliveries, reused when that becomes empty
	taken  []pluginapi.Delivery // the batch that Receive returned last
	err    error                // the error that ends the subscription once the buffer is empty
	demand pluginapi.Room       // the room passed to the waiting Receive call; zero if no call is waiting
	paused bool                 // reading is paused at maxUncommitted, and the pause was logged

	hostPaused bool
	refunding  bool      // buffered deliveries are being refunded, so nothing may be fetched
	filledAt   time.Time // when a delivery was last added to the empty buffer

	gap         *gap      // the running search for missing messages, or nil
	sharedUntil time.Time // ordering is off until this time; see Subscription.Skipped

	// requestHandover asks the host to finish its work on the scopes. The SDK sets it before the first Receive.
	requestHandover func(ctx context.Context, scopes []string) error
	leaving         map[string]bool // the scopes that the current Read is handing over

	fetching    bool
	found       int             // how many messages the current fetch has Put
	fetchCtx    context.Context //nolint:containedctx // reused until canceled
	cancelFetch context.CancelFunc
}

// callLock is a mutex that is held during calls to the broker. Waiting for a sync.Mutex would stop
// the clock of testing/synctest.
type callLock chan struct{}

func (l callLock) Lock()   { l <- struct{}{} }
func (l callLock) Unlock() { <-l }

func newReceiveBuffer(caps core.Capabilities, r pluginapi.Registration, log *slog.Logger) *receiveBuffer {
	buf := &receiveBuffer{caps: caps, log: log.With("subscription", r.Name), toReceive: make(chan struct{}, 1), toPoll: make(chan struct{}, 1)}
	buf.toResend = make(chan struct{}, 1)
	buf.toFlush = make(chan struct{}, 1)
	buf.settling = make(callLock, 1)
	buf.ledger = newLedger(caps, buf.expire, buf.refundOrphan)
	buf.ledger.locksKeys = r.KeepOrder && buf.ledger.ordersKeys && caps.Extend
	buf.leaving = make(map[string]bool)
	if caps.Ack == core.AckCumulative {
		buf.maxUncommitted = max(minUncommitted, uncommittedWindows*r.MaxWindow)
	}
	return buf
}

// receive implements the SDK's Receive.
func (buf *receiveBuffer) receive(ctx context.Context, room pluginapi.Room) (pluginapi.Batch, error) {
	if room.Messages == 0 {
		buf.interruptFetch()
	}
	for {
		if b, ok, err := buf.take(room, true); ok {
			return b, err
		}
		monitor.Signal(buf.toPoll)
		select {
		case <-buf.toReceive:
			continue
		case <-ctx.Done():
		}
		// This may be the last call of Receive. If the source never redelivers, wait
		// for the running fetch, so that its messages are not lost.
		if buf.caps.Unsettled == core.UnsettledLost {
			_ = buf.awaitIdle(context.WithoutCancel(ctx)) // the SDK limits this wait
		}
		b, _, _ := buf.take(room, false)
		return b, ctx.Err()
	}
}

// take returns the next batch. If there is none and the caller will wait, it asks Poll for more.
func (buf *receiveBuffer) take(room pluginapi.Room, waiting bool) (b pluginapi.Batch, ok bool, err error) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	b.Voids, b.Reports = buf.ledger.takeVoids(), buf.next.Reports
	if len(b.Voids) > 0 && buf.caps.Unsettled != core.UnsettledLost {
		buf.next.Deliveries = slices.DeleteFunc(buf.next.Deliveries, func(d pluginapi.Delivery) bool { return d.Handle.(*entry).void() })
	}
	buf.next.Reports = nil
	all, n := buf.next.Deliveries, 0
	for bytes := int64(0); buf.gap == nil && n < min(len(all), room.Messages) && bytes < room.Bytes; n++ {
		bytes += int64(all[n].Message.Size())
		all[n].Handle.(*entry).taken = true
	}
	clear(buf.taken)
	buf.taken = append(buf.taken[:0], all[:n]...)
	clear(all[:n])
	b.Deliveries, buf.next.Deliveries = buf.taken, all[n:]
	if n == len(all) {
		buf.next.Deliveries = buf.memory
		b.CaughtUp, buf.next.CaughtUp, err = buf.next.CaughtUp, false, buf.err
	}
	ok = len(b.Voids)+len(b.Reports)+n > 0 || b.CaughtUp || err != nil
	buf.demand = pluginapi.Room{}
	if waiting && !ok {
		buf.demand = room
	}
	return b, ok, err
}

// awaitDemand waits until the host has room, and returns wanted = true. If the argument had is true, it also
// returns when the host pauses the subscription, with wanted = false. ok is false if ctx ends first.
func (buf *receiveBuffer) awaitDemand(ctx context.Context, had bool) (wanted, ok bool) {
	for ctx.Err() == nil {
		buf.mu.Lock()
		hasRoom, paused := buf.room().Messages > 0, buf.hostPaused
		buf.mu.Unlock()
		if hasRoom || paused && had {
			return hasRoom, true
		}
		select {
		case <-buf.toPoll:
		case <-ctx.Done():
		}
	}
	return false, false
}

// beginFetch returns the arguments for the next fetch. It returns false if the host has no room, or if g
// is no longer the current search for missing messages.
func (buf *receiveBuffer) beginFetch(ctx context.Context, g *gap) (context.Context, pluginapi.Room, bool) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	room := buf.room()
	if room.Messages <= 0 || g != buf.gap {
		return nil, room, false
	}
	buf.fetching, buf.found = true, 0
	if buf.fetchCtx == nil || buf.fetchCtx.Err() != nil {
		buf.fetchCtx, buf.cancelFetch = context.WithCancel(ctx)
	}
	return buf.fetchCtx, room, true
}

// setPaused records that the host has paused or resumed the subscription.
func (buf *receiveBuffer) setPaused(paused bool) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buf.hostPaused = paused
	if paused && buf.fetching {
		buf.cancelFetch()
	}
	monitor.Signal(buf.toPoll)
}

// room returns how much to fetch: the host's demand, but not beyond maxUncommitted.
// buf.mu is held.
func (buf *receiveBuffer) room() pluginapi.Room {
	if buf.hostPaused || buf.refunding {
		return pluginapi.Room{}
	}
	room := buf.demand
	if buf.maxUncommitted == 0 || room.Messages == 0 {
		return room
	}
	room.Messages = min(room.Messages, buf.maxUncommitted-buf.ledger.unsettled)
	switch {
	case buf.ledger.unsettled < buf.maxUncommitted/2:
		buf.paused = false
	case room.Messages <= 0 && !buf.paused:
		buf.paused = true
		buf.log.Warn("reading is paused until an earlier message is acked; add a journal so that retries do not hold back commits, or raise the window",
			"uncommitted", buf.ledger.unsettled)
	}
	return room
}

// endFetch records that fetch has returned, and reports whether it found messages.
func (buf *receiveBuffer) endFetch() bool {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buf.fetching = false
	if buf.fetchCtx.Err() != nil {
		monitor.Signal(buf.toReceive) // wakes awaitIdle
	}
	return buf.found > 0
}

// interruptFetch cancels the running fetch, and keeps Poll from starting another until
// the next Receive. It reports whether a fetch is still running.
func (buf *receiveBuffer) interruptFetch() bool {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buf.demand = pluginapi.Room{}
	if buf.fetching {
		buf.cancelFetch()
	}
	return buf.fetching
}

// awaitIdle interrupts the fetch and waits for it. Only the SDK's receiving goroutine calls it.
func (buf *receiveBuffer) awaitIdle(ctx context.Context) error {
	for buf.interruptFetch() {
		select {
		case <-buf.toReceive:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// update calls change with the lock held, and then wakes Receive.
func (buf *receiveBuffer) update(change func()) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	change()
	monitor.Signal(buf.toReceive)
}

func (buf *receiveBuffer) put(deliveries []pluginapi.Delivery) {
	if len(deliveries) == 0 {
		return
	}
	buf.update(func() {
		first, expired := len(buf.next.Deliveries), len(buf.ledger.expired)
		if first == 0 {
			buf.filledAt = time.Now()
		}
		buf.appendUnfinished(deliveries)
		if cap(buf.next.Deliveries) > cap(buf.memory) {
			buf.memory = buf.next.Deliveries[:0]
		}
		buf.ledger.add(buf.next.Deliveries[first:])
		buf.rewindIfExpired(expired)
		if buf.gap != nil {
			buf.gap.note(deliveries)
		}
		buf.dropLeaving()
		buf.found += len(deliveries)
		buf.next.CaughtUp, buf.demand = false, pluginapi.Room{}
	})
}

func (buf *receiveBuffer) report(r pluginapi.Report) {
	buf.update(func() { buf.next.Reports, buf.demand = append(buf.next.Reports, r), pluginapi.Room{} })
}

func (buf *receiveBuffer) markCaughtUp() { buf.update(func() { buf.next.CaughtUp = true }) }

func (buf *receiveBuffer) end(err error) {
	buf.update(func() {
		buf.err = err
		if buf.gap != nil { // the search cannot finish now, so drop the held-back deliveries
			buf.next.Deliveries = nil
		}
	})
}

func (buf *receiveBuffer) expire(l *lease) {
	buf.update(func() {
		before := len(buf.ledger.expired)
		buf.ledger.expire(l)
		buf.rewindIfExpired(before)
	})
}

func (buf *receiveBuffer) revoke(scope string) {
	buf.update(func() {
		buf.ledger.revoke(scope)
		delete(buf.leaving, scope)
	})
	buf.awaitSettle()
}

// handOver drops the scopes' buffered and future deliveries until the scopes are revoked. It waits
// for the host to finish the deliveries that it already has.
func (buf *receiveBuffer) handOver(ctx context.Context, sub *Subscription, scopes []string) error {
	if buf.caps.Unsettled == core.UnsettledLost { // skip the handover: messages that the host does not start would be lost
		return nil
	}
	buf.mu.Lock()
	if err := sub.ctx.Err(); err != nil { // the scopes may belong to the next Read by now
		buf.mu.Unlock()
		return err
	}
	for _, scope := range scopes {
		buf.leaving[scope] = true
	}
	buf.dropLeaving()
	request := buf.requestHandover
	buf.mu.Unlock()
	if request == nil { // the host has received nothing yet
		return nil
	}
	return request(ctx, scopes)
}

// dropLeaving drops the buffered deliveries of scopes that are being handed over. buf.mu is held.
func (buf *receiveBuffer) dropLeaving() {
	if len(buf.leaving) > 0 {
		buf.next.Deliveries = slices.DeleteFunc(buf.next.Deliveries, func(d pluginapi.Delivery) bool { return buf.leaving[d.Scope] })
	}
}

// hasVoids reports whether Receive has voids to return.
func (buf *receiveBuffer) hasVoids() bool {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	return buf.ledger.hasVoids()
}

func (buf *receiveBuffer) revokeAll(returns bool) {
	buf.update(func() { buf.ledger.revokeAll(returns) })
	buf.awaitSettle()
}

// awaitSettle waits for a running Session.Settle, which may have verdicts for revoked deliveries.
func (buf *receiveBuffer) awaitSettle() {
	buf.settling.Lock()
	defer buf.settling.Unlock()
}

// settled records the results of verdicts.
func (buf *receiveBuffer) settled(vs []pluginapi.Verdict, results []pluginapi.Result, sentAt time.Time) {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	for i := range vs {
		buf.ledger.settle(&vs[i], results[i].Status, sentAt)
	}
	if buf.maxUncommitted > 0 {
		monitor.Signal(buf.toPoll)
	}
	if buf.ledger.hasVoids() {
		monitor.Signal(buf.toReceive)
	}
}

// release records deliveries that get no verdict. With cumulative acks they stay uncommitted.
func (buf *receiveBuffer) release(handles []any) {
	if buf.maxUncommitted > 0 {
		return
	}
	buf.mu.Lock()
	defer buf.mu.Unlock()
	for _, h := range handles {
		e := h.(*entry)
		e.released = true
		if e.lease == nil {
			buf.ledger.finish(e)
		}
	}
}

func (buf *receiveBuffer) uncommitted() int {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	if buf.maxUncommitted == 0 {
		return 0
	}
	return buf.ledger.unsettled
}

// reset forgets all deliveries without telling the host, and returns how many were buffered.
func (buf *receiveBuffer) reset() int {
	buf.mu.Lock()
	defer buf.mu.Unlock()
	buffered := len(buf.next.Deliveries)
	buf.ledger.revokeAll(false)
	buf.ledger.takeVoids()
	buf.next = pluginapi.Batch{}
	return buffered
}
