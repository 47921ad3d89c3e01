// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
)

// maxBatch is the largest batch size. It is limited because the host holds a whole
// batch in memory.
const maxBatch = 100_000

// HandleBatch registers a handler that receives up to max messages at a time. f is
// called when max messages have arrived, when wait has passed since the first of
// them arrived, or when the subscription's [Window] is full. A batch is never
// empty. max must be from 1 to 100,000. wait must be positive and shorter than any
// ack deadline that the transport cannot extend.
//
// [RateLimit] and [SharedRateLimit] count each message as it joins a batch. The batch
// keeps gathering while messages wait for the limit, even if the window is full. One
// call can therefore get more messages than the limit's burst.
//
// f returns one error per message, in batch order, with the same meaning as the
// result of a [Handler]. Messages are settled individually, starting in that order.
// A nil slice acks them all. A slice of the wrong length is logged (L-LEN):
// messages without an entry are retried and extra entries are ignored. After a
// panic or runtime.Goexit, [OnPanic] applies to every message in the batch. Once
// shutdown has cancelled ctx, any error leaves its message unsettled.
//
// Messages that cannot be decoded or have exceeded their attempt limit are settled
// first and left out of the batch. [Timeout] covers the whole call, [Workers] sets
// the number of concurrent batches, and [Forward] publishes each acked message.
// [Middleware] wraps single deliveries, so passing it here is a startup error.
// With [Inbox], a batch is one transaction; see that rule for how it handles failures.
//
// f may reorder the slice or remove messages from it. The errors then refer to the
// slice as it is when f returns. In other respects HandleBatch behaves like [Handle].
func HandleBatch[T any](s *Subscription, max int, wait time.Duration, f func(ctx context.Context, ms []*Message[T]) []error, rules ...Rule) {
	reg := register(s, "HandleBatch", caller(), rules)
	if reg == nil {
		return
	}
	report := func(message, fix string) {
		reg.report(s, Finding{Option: "HandleBatch", Message: message, Fix: fix, Places: locationStrings(reg.location)})
	}
	if f == nil {
		report("has no handler", "pass a function")
	}
	if max < 1 || max > maxBatch {
		report(fmt.Sprintf("invalid batch size %d", max), fmt.Sprintf("use 1 to %d", maxBatch))
	}
	if wait <= 0 {
		report(fmt.Sprintf("invalid batch wait %v", wait), "use a positive duration, such as 10ms")
	}
	checkPayloadType[T](reg, s, checkDecodable[T])
	reg.decoded, reg.batchSize = !isRaw[T](), max
	reg.runner = &batcher[T]{runner: runner[T]{outcomeMapper: reg.outcomeMapper(s)}, max: max, wait: wait, handler: f}
}

// batcher calls a handler for several deliveries at a time.
type batcher[T any] struct {
	runner[T] // used for decoding; its handler is nil
	max       int
	wait      time.Duration
	handler   func(ctx context.Context, ms []*Message[T]) []error
	slicePool sync.Pool // holds values of type *[]*Message[T]
}

func (b *batcher[T]) prepare() []Finding { return b.checkContentType(supportsFormat[T]) }

func (b *batcher[T]) batch() *dispatch.Batch {
	if b.rules.inbox != nil {
		return newInboxBatch(b)
	}
	return &dispatch.Batch{Max: b.max, Wait: b.wait, Open: b.decodeOne, Handle: b.handleAll, Exited: b.exitedAll}
}

// decodeOne decodes one delivery. It implements dispatch.Batch.Open.
func (b *batcher[T]) decodeOne(ctx context.Context, d *settlement.Delivery) (result settlement.HandlerResult, ok bool) {
	if failedEarly(d) {
		return b.earlyFailure(ctx, d), false
	}
	c, err := b.readEvent(d)
	if err != nil {
		return b.undecodable(d, err), false
	}
	m := b.newMessage(d, c)
	defer func() {
		if v := recover(); v != nil { // the codec panicked
			result, ok = b.panicked(ctx, d, newPanicError(v)), false
		}
	}()
	if err := b.decodeValue(ctx, m); err != nil {
		return b.decodeFailed(ctx, d, err), false
	}
	d.Value = m
	return settlement.HandlerResult{}, true
}

// handleAll implements dispatch.Batch.Handle.
func (b *batcher[T]) handleAll(ctx context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) (outcomes int) {
	list, _ := b.slicePool.Get().(*[]*Message[T])
	if list == nil {
		list = new(make([]*Message[T], 0, len(ds)))
	}
	ms := (*list)[:0]
	for i, d := range ds {
		m := d.Value.(*Message[T])
		m.e.delivery, m.e.index = d, i
		ms = append(ms, m)
	}
	if !b.call(ctx, ds, ms[:len(ms):len(ms)], result, &outcomes) {
		return outcomes // do not reuse the messages: after a panic, user code may still refer to them
	}
	for _, d := range ds { // iterate over ds, because the handler may have changed ms
		b.release(d.Value.(*Message[T]))
	}
	if b.rules.reuseBuffers {
		clear(ms)
		*list = ms
		b.slicePool.Put(list)
	}
	return outcomes
}

// call runs the handler and records each message's outcome. It reports whether the
// handler returned normally.
func (b *batcher[T]) call(ctx context.Context, ds []*settlement.Delivery, ms []*Message[T], result []settlement.HandlerResult, outcomes *int) (returned bool) {
	defer func() {
		var e *PanicError
		if v := recover(); v != nil {
			e, *outcomes = newPanicError(v), len(ds)
			for i, d := range ds {
				result[i] = b.panicked(ctx, d, e)
			}
		}
		for i, d := range ds {
			m := d.Value.(*Message[T])
			if returned || e != nil {
				m.e.undoUnlessAcked(&result[i])
			} else { // the handler called runtime.Goexit; exitedAll will set the outcomes
				m.e.runUndo(dispatch.ErrExited)
			}
		}
	}()
	errs := b.run(ctx, ds, ms)
	*outcomes = countResults(errs)
	if errs == nil {
		*outcomes = -1
	}
	storing := make(map[int]*schedule.Pending) // start all writes before waiting for any, so that they share a commit
	for i, d := range ds {
		switch {
		case errs == nil, i < len(errs) && errs[i] == nil:
			if pending := b.beginAck(ctx, &d.Value.(*Message[T]).e, &result[i]); pending != nil {
				storing[i] = pending
			}
		case i < len(errs) && errs[i] != errNoResult: //nolint:errorlint // the sentinel is never wrapped
			result[i] = b.classify(ctx, d, errs[i])
		default:
			result[i] = b.missingResult(ctx, d)
		}
	}
	for i, pending := range storing {
		b.finishAck(ctx, ds[i], pending, &result[i])
	}
	return true
}

// countResults returns how many of the errors from callHandler came from the handler.
func countResults(errs []error) (n int) {
	for _, err := range errs {
		if err != errNoResult { //nolint:errorlint // the sentinel is never wrapped
			n++
		}
	}
	return n
}

func (b *batcher[T]) run(ctx context.Context, ds []*settlement.Delivery, ms []*Message[T]) []error {
	if b.rules.timeout > 0 {
		limited, cancel := context.WithTimeout(ctx, b.rules.timeout)
		defer cancel()
		ctx = limited
	}
	if b.tracer != nil {
		return tracedBatch(ctx, b.tracer, ms, func(ctx context.Context) []error { return b.callHandler(ctx, ds, ms) })
	}
	return b.callHandler(ctx, ds, ms)
}

// callHandler calls the handler and returns its errors in delivery order.
func (b *batcher[T]) callHandler(ctx context.Context, ds []*settlement.Delivery, ms []*Message[T]) []error {
	for _, m := range ms {
		m.e.ctx, m.e.batch = ctx, ds
	}
	errs := b.handler(ctx, ms)
	if errs == nil || !reordered(ds, ms) {
		return errs
	}
	sorted := make([]error, len(ds))
	for i := range sorted {
		sorted[i] = errNoResult
	}
	for i, m := range ms[:min(len(ms), len(errs))] {
		// If a message appears twice, its first result counts.
		if m.inBatch(ds) && sorted[m.e.index] == errNoResult { //nolint:errorlint // the sentinel is never wrapped
			sorted[m.e.index] = errs[i]
		}
	}
	return sorted
}

// reordered reports whether the handler has changed the order or contents of ms.
func reordered[T any](ds []*settlement.Delivery, ms []*Message[T]) bool {
	for i, m := range ms {
		if m == nil || m.e.index != i || !m.inBatch(ds) {
			return true
		}
	}
	return false
}

func (m *Message[T]) inBatch(ds []*settlement.Delivery) bool {
	if m == nil || m.e.index >= len(ds) {
		return false
	}
	own, ok := ds[m.e.index].Value.(*Message[T])
	return ok && own == m
}

// missingResult returns the outcome of a message that a batch handler gave no result for.
func (om *outcomeMapper) missingResult(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
	if ctx.Err() != nil {
		return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeLeave}}
	}
	return om.applyBackoff(d, settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeRetry}})
}

// exitedAll implements dispatch.Batch.Exited.
func (b *batcher[T]) exitedAll(ctx context.Context, ds []*settlement.Delivery, result []settlement.HandlerResult) {
	for i, d := range ds {
		result[i] = b.exited(ctx, d)
	}
}
