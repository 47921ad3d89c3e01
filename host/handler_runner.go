// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"reflect"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
)

// handlerRunner runs the user's code of one subscription.
type handlerRunner interface {
	// prepare validates the final rules and builds the middleware chain.
	prepare() []Finding
	// bind attaches the runner to the subscription's runtime state.
	bind(s *servedSubscription)
	handle(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult
	exited(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult
	// publishFailed implements settlement.Options.PublishFailed.
	publishFailed(d *settlement.Delivery, err error) settlement.HandlerResult
	// markGivenUp implements dispatch.Config.GivingUp.
	markGivenUp(ctx context.Context, d *settlement.Delivery, o core.Outcome) error
	// batch returns the batch configuration, or nil unless HandleBatch registered the
	// handler.
	batch() *dispatch.Batch
}

// runner calls a handler with one delivery at a time.
type runner[T any] struct {
	outcomeMapper
	handler      Handler[T]
	formatChecks []func(format) bool // format checks for types other than T, such as the reply type
	next         Next                // the chain around the handler; nil without middleware or a tracer
	pool         sync.Pool           // holds values of type *Message[T]
	unmatched    *unmatchedWatch     // nil unless T is a struct with JSON fields
}

func (r *runner[T]) bind(s *servedSubscription) {
	r.outcomeMapper.bind(s)
	r.unmatched = newUnmatchedWatch(reflect.TypeFor[T](), r.codecs, r.rules.typeField, s.endpoint.log.With("subscription", s.config.name))
}

func (r *runner[T]) batch() *dispatch.Batch { return nil }

func (r *runner[T]) prepare() []Finding {
	next, found := r.newChain(r.chainEnd)
	r.setChain(next)
	return append(r.checkContentType(append(r.formatChecks, supportsFormat[T])...), found...)
}

func (r *runner[T]) setChain(next Next) { r.next = next }

// newChain wraps its argument in the middleware and the tracer. It returns nil if there are none.
func (om *outcomeMapper) newChain(end Next) (next Next, found []Finding) {
	if len(om.rules.middleware) > 0 {
		next, found = buildChain(om.rules.middleware, end)
	}
	return traced(om.tracer, next, end), found
}

// chainEnd is the innermost step of the middleware chain. It calls the handler.
func (r *runner[T]) chainEnd(ctx context.Context, in Incoming) error {
	m, ok := in.(*Message[T])
	if !ok { // middleware wrapped the message in a type of its own
		if e := envelopeOf(in); e != nil {
			m, _ = e.self.(*Message[T])
		}
	}
	if m == nil || m.e.subscription != r.subscription || m.e.cloned {
		return errWrongMessage
	}
	if guard := m.e.guard; guard != nil {
		if err := guard.begin(); err != nil {
			return err
		}
		defer guard.end()
	}
	if m.e.delivery == nil {
		return errWrongMessage
	}
	return r.callWithRollback(ctx, m)
}

// callWithRollback calls the handler on behalf of middleware, which may call it again.
// If the handler fails, its buffered publishes and inbox work are rolled back.
func (r *runner[T]) callWithRollback(ctx context.Context, m *Message[T]) error {
	undo, err := m.e.savepoint(ctx)
	if err != nil {
		return err
	}
	n, acked := m.e.bufferedCount(), false
	defer func() {
		if !acked {
			m.e.truncateBuffer(n)
			undo()
		}
	}()
	err = r.callHandler(ctx, m)
	acked = err == nil
	return err
}

// callHandler calls the handler unless it is nil. It rolls nothing back after a
// failure.
func (r *runner[T]) callHandler(ctx context.Context, m *Message[T]) error {
	if r.handler == nil {
		return nil
	}
	m.e.ctx = ctx
	return r.handler(ctx, m)
}

// newMessage returns a Message for d, from the pool under ReuseBuffers.
func (r *runner[T]) newMessage(d *settlement.Delivery, c *content) *Message[T] {
	var m *Message[T]
	if r.rules.reuseBuffers {
		m, _ = r.pool.Get().(*Message[T])
	}
	if m == nil {
		m = new(Message[T])
		m.e.self, m.e.subscription = m, r.subscription
	}
	if len(r.rules.middleware) > 0 {
		m.e.guard = &nextGuard{exclusive: true}
	}
	r.versions.note(d.Message.Headers)
	m.e.delivery, m.e.content = d, c
	m.e.borrowFrom(d)
	if !r.rules.reuseBuffers {
		m.e.copyBytes()
		d.Message = m.e.message
	}
	return m
}

// handle implements dispatch.Handler.
func (r *runner[T]) handle(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult {
	if failedEarly(d) {
		return r.earlyFailure(ctx, d)
	}
	c, err := r.readEvent(d)
	if err != nil {
		return r.undecodable(d, err)
	}
	return r.handleContent(ctx, d, c)
}

// handleContent decodes a delivery and calls the handler.
func (r *runner[T]) handleContent(ctx context.Context, d *settlement.Delivery, c *content) (result settlement.HandlerResult) {
	if r.rules.inbox != nil {
		return r.handleInInbox(ctx, d, c)
	}
	m := r.newMessage(d, c)
	r.call(ctx, m, &result)
	// After a panic, user code may still refer to m, so it is not reused.
	if result.Outcome.Cause != core.CausePanic {
		r.release(m)
	}
	return result
}

// release ends the handling of m. Under ReuseBuffers it returns m to the pool, unless
// middleware or PublishWith may still refer to it.
func (r *runner[T]) release(m *Message[T]) {
	if !r.rules.reuseBuffers || m.e.guard != nil || m.e.buffer.Load() != nil {
		m.e.closeBuffer()
		m.e.delivery = nil
		return
	}
	var zero T
	m.Value = zero
	m.e.reset()
	r.pool.Put(m)
}

// call runs decodeAndRun, and handles a panic or runtime.Goexit in the handler or a codec.
// The argument result must be empty.
func (r *runner[T]) call(ctx context.Context, m *Message[T], result *settlement.HandlerResult) {
	returned := false
	defer func() {
		if v := recover(); v != nil {
			*result = r.panicked(ctx, m.e.delivery, newPanicError(v))
		} else if !returned {
			result.Outcome.Kind, result.Err = core.OutcomeRetry, dispatch.ErrExited // this result only tells undoUnlessAcked that there was no ack
		}
		m.e.undoUnlessAcked(result)
	}()
	r.decodeAndRun(ctx, m, result)
	returned = true
}

func (r *runner[T]) decodeAndRun(ctx context.Context, m *Message[T], result *settlement.HandlerResult) {
	if err := r.decodeValue(ctx, m); err != nil {
		*result = r.decodeFailed(ctx, m.e.delivery, err)
		return
	}
	if err := r.run(ctx, m); err != nil {
		*result = r.classify(ctx, m.e.delivery, err)
		return
	}
	if storing := r.beginAck(ctx, &m.e, result); storing != nil {
		r.finishAck(ctx, m.e.delivery, storing, result)
	}
}

func (r *runner[T]) run(ctx context.Context, m *Message[T]) error {
	if r.rules.timeout > 0 {
		limited, cancel := context.WithTimeout(ctx, r.rules.timeout)
		defer cancel()
		ctx = limited
	}
	if r.next == nil {
		return r.callHandler(ctx, m)
	}
	if guard := m.e.guard; guard != nil {
		defer guard.close()
	}
	return r.next(ctx, m)
}
