// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/base/errtext"
	"github.com/longshore-go/longshore/internal/hostlink"
)

// Tracer creates a "process" span for each attempt and a "send" span for each publish. Pass
// it to [host.WithTracer]. It is safe for concurrent use.
//
// Each attempt starts a trace, with links to the producer's span and the previous attempt.
type Tracer struct {
	tracer         trace.Tracer
	propagator     propagation.TextMapPropagator
	continueTraces bool
}

var _ host.PropagatingTracer = (*Tracer)(nil)

// TracerOption configures a [Tracer].
type TracerOption func(*Tracer)

// ContinueTraces makes a message's first attempt a child of the producer's span. Retries
// still start their own traces, because they may run hours later.
func ContinueTraces() TracerOption { return func(t *Tracer) { t.continueTraces = true } }

// WithPropagator sets the format of trace headers. The default is W3C Trace Context and
// Baggage. Links between attempts require Trace Context.
func WithPropagator(p propagation.TextMapPropagator) TracerOption {
	return func(t *Tracer) { t.propagator = p }
}

// NewTracer returns a tracer that uses provider, or the global provider if that is nil.
func NewTracer(provider trace.TracerProvider, opts ...TracerOption) *Tracer {
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	t := &Tracer{tracer: provider.Tracer(scopeName, trace.WithSchemaURL(semconv.SchemaURL))}
	for _, opt := range opts {
		opt(t)
	}
	if t.propagator == nil {
		t.propagator = propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})
	}
	return t
}

// StartHandling implements [host.Tracer].
func (t *Tracer) StartHandling(ctx context.Context, m host.Incoming) (context.Context, func(error)) {
	info := host.TraceInfoOf(m)
	// Clear any span in the context that was passed to Run, or it would become the
	// parent of every message.
	ctx = t.propagator.Extract(trace.ContextWithSpanContext(ctx, trace.SpanContext{}), &carrier{m.Headers()})
	failed := link(propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{"traceparent": info.FailedSpan}), "failed_attempt")
	opts := []trace.SpanStartOption{
		trace.WithSpanKind(trace.SpanKindConsumer), trace.WithAttributes(processAttributes(m, info)...),
		trace.WithLinks(append(link(ctx, "producer"), failed...)...),
	}
	if !t.continueTraces || m.Attempt() > 1 || failed != nil {
		opts = append(opts, trace.WithNewRoot())
	}
	ctx, span := t.tracer.Start(ctx, operationProcess+" "+m.Subscription(), opts...)
	return ctx, func(err error) {
		if err == nil && span.IsRecording() {
			m.OnNotAcked(func(err error) { t.recordFailedSend(ctx, err) })
		}
		finish(span, err)
	}
}

// recordFailedSend adds a failed send span for a forward or reply that failed after the
// process span had ended. It shows why the message is retried although its handler
// succeeded.
func (t *Tracer) recordFailedSend(ctx context.Context, err error) {
	if failed, ok := errors.AsType[*host.PublishError](err); ok {
		dest := hostlink.DescribeDestination(ctx, failed.To)
		_, span := t.tracer.Start(ctx, sendSpanName(failed.To, dest), trace.WithSpanKind(trace.SpanKindClient),
			trace.WithAttributes(sendAttributes(failed.To, dest.Transport)...))
		finish(span, err)
	}
}

// StartPublishing implements [host.Tracer].
func (t *Tracer) StartPublishing(ctx context.Context, o *host.Outgoing) (context.Context, func(error)) {
	kind := trace.SpanKindProducer
	producer := link(t.propagator.Extract(context.Background(), &carrier{o.Message.Headers}), "producer")
	if producer != nil { // the message already has a trace context, and keeps it
		kind = trace.SpanKindClient
	}
	name := sendSpanName(o.To, hostlink.DescribeDestination(ctx, o.To))
	ctx, span := t.tracer.Start(ctx, name, trace.WithSpanKind(kind), trace.WithLinks(producer...),
		trace.WithAttributes(sendAttributes(o.To, o.Transport())...))
	if span.IsRecording() {
		span.SetAttributes(outgoingAttributes(o)...)
	}
	return ctx, func(err error) { finish(span, err) }
}

// sendSpanName omits a destination that is chosen per message, because span names need low cardinality.
func sendSpanName(to core.Destination, dest hostlink.Destination) string {
	if !dest.Declared || to.Name == "" {
		return operationSend
	}
	return operationSend + " " + sanitize(to.Name)
}

// TraceHeaders implements [host.PropagatingTracer].
func (t *Tracer) TraceHeaders(ctx context.Context) core.Headers {
	var c carrier
	t.propagator.Inject(ctx, &c)
	return c.headers
}

// link returns a link to the span in ctx, or nil if there is none.
func link(ctx context.Context, kind string) []trace.Link {
	if l := trace.LinkFromContext(ctx, keyLink.String(kind)); l.SpanContext.IsValid() {
		return []trace.Link{l}
	}
	return nil
}

func finish(span trace.Span, err error) {
	if err != nil && span.IsRecording() {
		span.SetAttributes(semconv.ErrorTypeKey.String(errtext.TypeName(err)))
		span.SetStatus(codes.Error, sanitize(fmt.Sprint(err))) // fmt.Sprint recovers if the Error method panics
	}
	span.End()
}

// sanitize truncates a string from a message and makes it valid UTF-8. Otherwise OTLP
// would reject a whole batch of spans.
func sanitize(s string) string {
	return strings.Clone(strings.ToValidUTF8(errtext.Truncate(s, errtext.Long), "\uFFFD"))
}

// carrier adapts headers to propagation.TextMapCarrier.
type carrier struct{ headers core.Headers }

func (c *carrier) Get(key string) string { return c.headers.Value(key) }

func (c *carrier) Set(key, value string) {
	c.headers = append(c.headers, core.Header{Name: key, Value: []byte(value)})
}

func (c *carrier) Keys() []string {
	keys := make([]string, len(c.headers))
	for i, h := range c.headers {
		keys[i] = h.Name
	}
	return keys
}
