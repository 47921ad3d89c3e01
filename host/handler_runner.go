// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"sync"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/dispatch"
	"github.com/longshore-go/longshore/host/internal/settlement"
)

// handlerRunner runs the user's code of one subscription.
type handlerRunner interface {
	// prepare reads the rules once all of them are known, and says what is wrong.
	prepare() []Finding
	// serve makes it ready for deliveries of a subscription in a run.
	serve(s *subscribed)
	handle(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult
	exited(ctx context.Context, d *settlement.Delivery) settlement.HandlerResult
	// batch is nil if deliveries are handled one by one.
	batch() *dispatch.Batch
}

// runner calls a handler for deliveries one by one.
type runner[T any] struct {
	outcomeMapper
	handler Handler[T]
	also    []func(format) bool // assumable of other types than T
	next    Next                // the handler with its middleware; nil = without
	pool    sync.Pool           // of *Message[T]
}

func (r *runner[T]) batch() *dispatch.Batch { return nil }

func (r *runner[T]) prepare() []Finding {
	r.next = nil
	found := r.assumes(append(r.also, assumable[T])...)
	if len(r.rules.middleware) > 0 {
		next, wrong := chain(r.rules.middleware, r.last)
		found = append(found, wrong...)
		r.next = next
	}
	r.next = traced(r.tracer, r.next, r.last)
	return found
}

// last is the end of the chain.
func (r *runner[T]) last(ctx context.Context, in Incoming) error {
	m, ok := in.(*Message[T])
	if !ok { // one that embeds it
		if e := envelopeOf(in); e != nil {
			m, _ = e.self.(*Message[T])
		}
	}
	if m == nil || m.e.from != r.from || m.e.cloned {
		return errForeign
	}
	if w := m.e.guard; w != nil {
		if err := w.begin(); err != nil {
			return err
		}
		defer w.end()
	}
	if m.e.delivery == nil {
		return errForeign
	}
	return r.user(ctx, m)
}

// user calls the user's handler, if there is one, for middleware, which may call
// it again.
func (r *runner[T]) user(ctx context.Context, m *Message[T]) error {
	undo, err := m.e.savepoint(ctx)
	if err != nil {
		return err
	}
	n, acked := m.e.holds(), false
	defer func() {
		if !acked {
			m.e.forget(n)
			undo()
		}
	}()
	err = r.once(ctx, m)
	acked = err == nil
	return err
}

// once calls the user's handler, if there is one. What it holds back after it
// failed is left to the message's end.
func (r *runner[T]) once(ctx context.Context, m *Message[T]) error {
	if r.handler == nil {
		return nil
	}
	m.e.ctx = ctx
	return r.handler(ctx, m)
}

// message returns one for a delivery.
func (r *runner[T]) message(d *settlement.Delivery) *Message[T] {
	var m *Message[T]
	if r.rules.reuse {
		m, _ = r.pool.Get().(*Message[T])
	}
	if m == nil {
		m = new(Message[T])
		m.e.self, m.e.from = m, r.from
	}
	if len(r.rules.middleware) > 0 {
		m.e.guard = &nextGuard{single: true}
	}
	m.e.delivery = d
	m.e.set(d)
	if !r.rules.reuse {
		m.e.own()
		d.Message = m.e.message
	}
	return m
}

// handle is the dispatch.Handler of r.
func (r *runner[T]) handle(ctx context.Context, d *settlement.Delivery) (result settlement.HandlerResult) {
	if unready(d) {
		return r.unread(ctx, d)
	}
	m := r.message(d)
	r.call(ctx, m, &result)
	// Only what came to an end in order is used again: after a panic the message
	// may still be in somebody's hands.
	if result.Outcome.Cause != core.CausePanic {
		r.done(m)
	}
	return result
}

// done ends the handling of m. Under ReuseBuffers it returns m to the pool, unless
// middleware or PublishWith may still refer to it.
func (r *runner[T]) done(m *Message[T]) {
	if !r.rules.reuse || m.e.guard != nil || m.e.held.Load() != nil {
		m.e.release()
		m.e.delivery = nil
		return
	}
	var zero T
	m.Value = zero
	m.e.done()
	r.pool.Put(m)
}

// call decodes the message, runs the handler and reads what it said into result,
// which is empty. Decoding may be code of the user's as well.
func (r *runner[T]) call(ctx context.Context, m *Message[T], result *settlement.HandlerResult) {
	returned := false
	defer func() {
		if v := recover(); v != nil {
			*result = r.panicked(ctx, m.e.delivery, newPanicError(v))
		} else if !returned {
			result.Outcome.Kind, result.Err = core.OutcomeRetry, dispatch.ErrExited // for undo alone
		}
		m.e.undoUnless(result)
	}()
	r.outcome(ctx, m, result)
	returned = true
}

// outcome is call without what happens when the user's code does not return.
func (r *runner[T]) outcome(ctx context.Context, m *Message[T], result *settlement.HandlerResult) {
	if err := decode(r.codecs, r.rules.contentType, &m.e.delivery.Message, &m.Value); err != nil {
		*result = r.undecodable(m.e.delivery, err)
		return
	}
	if r.rules.inbox != nil {
		r.inInbox(ctx, &m.e, result, func(ctx context.Context) error { return r.run(ctx, m) })
		return
	}
	if err := r.run(ctx, m); err != nil {
		*result = r.classify(ctx, m.e.delivery, err)
		return
	}
	r.acked(&m.e, result)
}

// run calls the handler with its middleware.
func (r *runner[T]) run(ctx context.Context, m *Message[T]) error {
	if r.rules.timeout > 0 {
		limited, cancel := context.WithTimeout(ctx, r.rules.timeout)
		defer cancel()
		ctx = limited
	}
	if r.next == nil {
		return r.once(ctx, m)
	}
	if w := m.e.guard; w != nil {
		defer w.close()
	}
	return r.next(ctx, m)
}
