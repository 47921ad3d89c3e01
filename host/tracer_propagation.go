// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
)

// The headers of W3C Trace Context.
const (
	headerTraceParent = "traceparent"
	headerTraceState  = "tracestate"
)

// PropagatingTracer is a [Tracer] that leaves writing W3C trace context to the host. The
// host adds it to publishes, forwards and replies that have none, provided that the
// destination accepts it and the payload's format stays the same. It also passes the span
// of a failed attempt to the next attempt; see [TraceInfoOf].
type PropagatingTracer interface {
	Tracer
	// TraceHeaders returns traceparent and any related headers for the span in ctx.
	TraceHeaders(ctx context.Context) core.Headers
}

// TraceInfo holds what a tracer needs to know about a delivery besides [Incoming].
type TraceInfo struct {
	MessageID  string // see [Message.ID]
	Transport  string // the name of the endpoint's transport
	FailedSpan string // the traceparent of the previous attempt, if known; not validated
}

// TraceInfoOf describes the message that was passed to [Tracer.StartHandling].
func TraceInfoOf(m Incoming) TraceInfo {
	e := envelopeOf(m)
	if e == nil || e.delivery == nil {
		return TraceInfo{}
	}
	info := TraceInfo{MessageID: e.delivery.ID(), FailedSpan: e.headers().Value(core.FailedSpanHeader)}
	if t := e.delivery.Trace; t != nil && t.Failed != "" {
		info.FailedSpan = t.Failed
	}
	if r := e.from.endpoint.host.run.Load(); r != nil {
		info.Transport = r.byName[e.from.endpoint.name].plugin()
	}
	return info
}

// propagator does the host's part for a PropagatingTracer.
type propagator struct{ tracer PropagatingTracer }

func (p propagator) StartHandling(ctx context.Context, m Incoming) (context.Context, func(error)) {
	within, end := p.tracer.StartHandling(ctx, m)
	if within != nil {
		d := m.envelope().delivery
		if d.Trace == nil {
			d.Trace = new(settlement.Trace)
		}
		d.Trace.Span = p.tracer.TraceHeaders(within).Value(headerTraceParent)
	}
	return within, end
}

func (p propagator) StartPublishing(ctx context.Context, o *Outgoing) (context.Context, func(error)) {
	within, end := p.tracer.StartPublishing(ctx, o)
	if within != nil {
		addTrace(&o.Message, o.bound.caps, p.tracer.TraceHeaders(within)...)
	}
	return within, end
}

// addTrace adds trace headers to a message that has no traceparent.
func addTrace(m *core.Message, to core.Publishing, headers ...core.Header) {
	if len(headers) > 0 && !m.Headers.Has(headerTraceParent) {
		addOptional(m, to, headers)
	}
}

// addOptional adds headers while the destination accepts them. Where headers need an
// envelope, it leaves a bare payload bare, since other programs may read it. Those
// transports do not write their own sequence header.
func addOptional(m *core.Message, to core.Publishing, headers core.Headers) {
	if len(headers) == 0 || to.Headers == core.HeadersEnveloped && len(m.Headers.Without("stream-sequence")) == 0 {
		return
	}
	for _, h := range headers {
		if len(h.Value) > 0 && !m.Headers.Has(h.Name) && !settlement.AddIfFits(m, to, h) {
			return
		}
	}
}

// traceHeaders returns the context that replies and forwards carry: the delivery's own, or
// else that of its span.
func (e *envelope) traceHeaders() core.Headers {
	if parent, ok := e.headers().Get(headerTraceParent); ok {
		state, _ := e.headers().Get(headerTraceState)
		return core.Headers{{Name: headerTraceParent, Value: parent}, {Name: headerTraceState, Value: state}}
	}
	if span := e.delivery.Span(); span != "" {
		return core.Headers{{Name: headerTraceParent, Value: []byte(span)}}
	}
	return nil
}
