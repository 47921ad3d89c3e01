// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/internal/wire/transportpb"
)

// The headers of W3C Trace Context.
const (
	headerTraceParent = "traceparent"
	headerTraceState  = "tracestate"
)

// PropagatingTracer is a [Tracer] that lets the host write the W3C trace context
// headers. The host adds them to publishes, forwards and replies that have none. It
// omits them if the destination would refuse them or would have to wrap the payload in
// an envelope. The host also passes the span of a failed attempt to the next attempt;
// see [TraceInfoOf].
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
	Type       string // see [Message.Type]
	Group      string // the consumer group; empty if there is none, or it is temporary
}

// TraceInfoOf describes the message that was passed to [Tracer.StartHandling].
func TraceInfoOf(m Incoming) TraceInfo {
	e := envelopeOf(m)
	if e == nil || e.delivery == nil {
		return TraceInfo{}
	}
	info := TraceInfo{MessageID: e.delivery.ID(), Type: e.delivery.Type, FailedSpan: e.headers().Value(core.FailedSpanHeader)}
	if t := e.delivery.Trace; t != nil && t.Failed != "" {
		info.FailedSpan = t.Failed
	}
	if r := e.subscription.endpoint.host.run.Load(); r != nil {
		a := r.byName[e.subscription.endpoint.name]
		info.Transport, info.Group = a.plugin(), a.groupOf(e.subscription)
	}
	return info
}

// groupOf returns a subscription's consumer group. It returns "" for a temporary group, whose name
// is only a placeholder.
func (a *attachedEndpoint) groupOf(config *Subscription) string {
	for _, s := range a.subs {
		if s.config == config && s.group != nil && !s.temporary {
			return *s.group
		}
	}
	return ""
}

// destinations describes a host's destinations to package telemetry.
type destinations struct{ host *Host }

// Describe implements hostlink.Destinations.
func (d destinations) Describe(to core.Destination) hostlink.Destination {
	r := d.host.run.Load()
	if r == nil || r.byName[to.Endpoint] == nil {
		return hostlink.Destination{}
	}
	a := r.byName[to.Endpoint]
	isTarget := func(t *transportpb.Target) bool { return t.GetName() == to.Name }
	return hostlink.Destination{Transport: a.plugin(), Declared: slices.ContainsFunc(a.usage.request.GetDestinations(), isTarget)}
}

// propagator adapts a PropagatingTracer to Tracer, and writes the trace headers for it.
type propagator struct{ tracer PropagatingTracer }

func (p propagator) StartHandling(ctx context.Context, m Incoming) (context.Context, func(error)) {
	ctx = hostlink.WithDestinations(ctx, destinations{m.envelope().subscription.endpoint.host})
	spanCtx, end := p.tracer.StartHandling(ctx, m)
	if spanCtx != nil {
		d := m.envelope().delivery
		if d.Trace == nil {
			d.Trace = new(settlement.Trace)
		}
		d.Trace.Span = p.tracer.TraceHeaders(spanCtx).Value(headerTraceParent)
	}
	return spanCtx, end
}

func (p propagator) StartPublishing(ctx context.Context, o *Outgoing) (context.Context, func(error)) {
	ctx = hostlink.WithDestinations(ctx, destinations{o.bound.endpoint.run.host})
	spanCtx, end := p.tracer.StartPublishing(ctx, o)
	if spanCtx != nil {
		addTrace(&o.Message, o.bound.caps, p.tracer.TraceHeaders(spanCtx)...)
	}
	return spanCtx, end
}

// addTrace adds trace headers to a message that has no traceparent.
func addTrace(m *core.Message, to core.Publishing, headers ...core.Header) {
	if len(headers) > 0 && !m.Headers.Has(headerTraceParent) {
		addOptional(m, to, headers)
	}
}

// addOptional adds headers in order, and stops at the first that the destination cannot
// accept. It adds none if the transport would then have to wrap a bare payload in an
// envelope, which other programs may be unable to read. A message with only a
// stream-sequence header counts as bare, because such transports do not write that
// header.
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

// traceHeaders returns the trace headers for replies and forwards. It uses the received
// message's headers or event if they have a trace context, and otherwise the current span.
func (e *envelope) traceHeaders() core.Headers {
	if parent, ok := e.headers().Get(headerTraceParent); ok {
		state, _ := e.headers().Get(headerTraceState)
		return core.Headers{{Name: headerTraceParent, Value: parent}, {Name: headerTraceState, Value: state}}
	}
	if own := e.eventTrace(); own != nil {
		return own
	}
	if span := e.delivery.Span(); span != "" {
		return core.Headers{{Name: headerTraceParent, Value: []byte(span)}}
	}
	return nil
}

// eventTrace returns the trace context in an event's attributes, as headers. It returns nil if
// there is none, or if the message has a traceparent header.
func (e *envelope) eventTrace() core.Headers {
	if !e.content.isEvent() {
		return nil
	}
	attributes := e.content.event.Extensions
	if attributes[headerTraceParent] == "" || e.headers().Has(headerTraceParent) {
		return nil
	}
	return core.Headers{
		{Name: headerTraceParent, Value: []byte(attributes[headerTraceParent])},
		{Name: headerTraceState, Value: []byte(attributes[headerTraceState])},
	}
}

// tracedEvent adds a CloudEvent's trace context to the headers that a tracer sees.
type tracedEvent struct {
	Incoming
	headers core.Headers
}

func (m tracedEvent) Header(name string) string { return m.headers.Value(name) }

func (m tracedEvent) Headers() core.Headers { return m.headers }

// forTracer returns m as [Tracer.StartHandling] receives it.
func forTracer(m Incoming) Incoming {
	if own := m.envelope().eventTrace(); own != nil {
		return tracedEvent{m, slices.Concat(m.Headers(), own)}
	}
	return m
}
