// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
)

// Tracer creates spans for handling and publishing. It must be safe for concurrent
// use. To propagate a trace, it can read message headers and set them on an
// [Outgoing]. Its methods may return a nil context, a nil function or both to skip
// a span. Package host/telemetry has an implementation for OpenTelemetry.
type Tracer interface {
	// StartHandling is called before the handler and its [Middleware], which
	// receive the returned context. The returned function is called with the
	// handler's error while the message is still valid. For a batch it is called
	// once per message, and the context is used only if the batch has a single
	// message. Under [CloudEvents], an event's traceparent and tracestate attributes
	// appear among m's headers, unless it has a traceparent header.
	StartHandling(ctx context.Context, m Incoming) (context.Context, func(error))
	// StartPublishing is called before a publish and its middleware. The returned
	// function is called with the error from [PublishNext]. Retry copies, dead
	// letters, replies and messages sent by [Forward] take their headers from the
	// delivery and get no span.
	StartPublishing(ctx context.Context, o *Outgoing) (context.Context, func(error))
}

// Errors that end a span when user code returned no result.
var (
	errPanicked = errors.New("the traced call panicked")
	errNoResult = errors.New("the batch handler returned no result for this message")
)

// WithTracer creates spans with t. Without a tracer there is no tracing overhead. A
// panic in StartHandling or the function it returns is treated as a handler panic.
// A panic in StartPublishing propagates to the publishing caller.
func WithTracer(t Tracer) Option {
	return Option{name: "WithTracer", location: caller(), set: func(o *options) *problem {
		if t == nil {
			return &problem{"is nil", "pass a tracer, or omit the option"}
		}
		o.tracer = t
		if p, ok := t.(PropagatingTracer); ok {
			o.tracer = propagator{p}
		}
		return nil
	}}
}

// spanOrDefault replaces a tracer's nil results with ctx and a no-op.
func spanOrDefault(ctx, spanCtx context.Context, end func(error)) (context.Context, func(error)) {
	if spanCtx == nil {
		spanCtx = ctx
	}
	if end == nil {
		end = func(error) {}
	}
	return spanCtx, end
}

// traced wraps the middleware chain in a span. If the chain is nil, it wraps the handler.
// Without a tracer it returns the chain unchanged.
func traced(t Tracer, next, handler Next) Next {
	if t == nil {
		return next
	}
	if next == nil {
		next = handler
	}
	return func(ctx context.Context, m Incoming) (err error) {
		spanCtx, end := t.StartHandling(ctx, forTracer(m))
		ctx, end = spanOrDefault(ctx, spanCtx, end)
		err = errPanicked
		defer func() { end(err) }()
		err = next(ctx, m)
		return err
	}
}

// tracedBatch calls f within a span for each message.
func tracedBatch[T any](ctx context.Context, t Tracer, ms []*Message[T], f func(context.Context) []error) (errs []error) {
	ends := make([]func(error), 0, len(ms))
	returned := false
	defer func() {
		for i, end := range ends {
			switch {
			case !returned:
				end(errPanicked)
			case errs == nil:
				end(nil)
			case i < len(errs):
				end(errs[i])
			default:
				end(errNoResult)
			}
		}
	}()
	spanCtx := ctx
	for _, m := range ms {
		one, end := t.StartHandling(ctx, forTracer(m))
		one, end = spanOrDefault(ctx, one, end)
		ends = append(ends, end)
		if len(ms) == 1 {
			spanCtx = one
		}
	}
	errs = f(spanCtx)
	returned = true
	return errs
}

func (o *options) tracedPublish(next PublishNext) PublishNext {
	t := o.tracer
	if t == nil {
		return next
	}
	if next == nil {
		next = sendOutgoing
	}
	return func(ctx context.Context, m *Outgoing) (receipt Receipt, err error) {
		spanCtx, end := t.StartPublishing(ctx, m)
		ctx, end = spanOrDefault(ctx, spanCtx, end)
		err = errPanicked
		defer func() { end(err) }()
		receipt, err = next(ctx, m)
		return receipt, err
	}
}
