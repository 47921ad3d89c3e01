// SPDX-License-Identifier: Apache-2.0

package telemetry_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	api "go.opentelemetry.io/otel/trace"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/internal/testkit/windowtest"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/internal/testkit/logtest"
)

const producer = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"

type fixture struct {
	*hosttest.Broker
	host  *host.Host
	shop  *host.Endpoint
	spans *tracetest.SpanRecorder
	log   logtest.Log
}

// newRecorder returns a fixture without a host, and the provider whose spans it records.
func newRecorder() (*fixture, *trace.TracerProvider) {
	f := &fixture{Broker: hosttest.NewBroker(), spans: tracetest.NewSpanRecorder()}
	return f, trace.NewTracerProvider(trace.WithSpanProcessor(f.spans), trace.WithSampler(trace.AlwaysSample()))
}

func withJournal() host.Option { return host.WithJournal(memjournal.New().Open("replica", nil)) }

func newFixture(opts ...telemetry.TracerOption) *fixture {
	f, provider := newRecorder()
	f.host = host.New(withJournal(), windowtest.Automatic(f.Broker), host.WithLogger(slog.New(slog.NewTextHandler(&f.log, nil))), host.WithTracer(telemetry.NewTracer(provider, opts...)))
	f.shop = f.host.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	return f
}

// deliver runs the host until m is settled. It checks that there are n spans, and returns them in start order.
func (f *fixture) deliver(t *testing.T, m hosttest.Message, n int) []trace.ReadWriteSpan {
	t.Helper()
	s := hosttest.Start(t, f.host, f.Broker)
	f.Deliver("orders", m)
	s.Wait()
	if started, ended := len(f.spans.Started()), len(f.spans.Ended()); started != n || ended != n {
		t.Fatalf("%d spans began and %d ended, want %d", started, ended, n)
	}
	return f.spans.Started()
}

func traceparent(c api.SpanContext) string {
	if !c.IsValid() {
		return ""
	}
	return fmt.Sprintf("00-%s-%s-%s", c.TraceID(), c.SpanID(), c.TraceFlags())
}

func links(s trace.ReadOnlySpan) (all []string) {
	for _, l := range s.Links() {
		all = append(all, traceparent(l.SpanContext))
	}
	return all
}

func attr(s trace.ReadOnlySpan, key attribute.Key) any {
	set := attribute.NewSet(s.Attributes()...)
	v, _ := set.Value(key)
	return v.AsInterface()
}

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func inBubble(t *testing.T, name string, f func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}

func ack(context.Context, *host.Message[[]byte]) error { return nil }

func TestAttemptsAreLinkedAndShareOneID(t *testing.T) {
	copies := []host.Rule{host.RetryTo(core.Destination{Name: "orders"})}
	for name, tt := range map[string]struct {
		source core.Capabilities
		delay  time.Duration
		rules  []host.Rule
		route  core.RetryKind
	}{
		"local retries":  {hosttest.Session(), time.Second, nil, core.RetryLocal},
		"copies":         {hosttest.Session(), 0, copies, core.RetryCopy},
		"delayed copies": {hosttest.Session(), time.Second, copies, core.RetryCopy},
		"redeliveries":   {hosttest.NATS(), time.Second, nil, core.RetryNack},
	} {
		inBubble(t, name, func(t *testing.T) {
			f := newFixture()
			f.Source("orders", tt.source)
			m := hosttest.Text("bread").With("traceparent", producer)
			id := core.Message{Payload: m.Payload, Headers: m.Headers}.ID()
			host.Handle(f.shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
				equal(t, "ID in the handler", m.ID(), id)
				return host.RetryAfter(tt.delay, errors.New("bad byte \xff"))
			}, append(tt.rules, host.MaxAttempts(3), host.DeadLetterTo(f.shop.To("dead")))...)
			tables, err := f.host.Explain(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			equal(t, "route", tables[0].Profiles[0].Route, tt.route)

			want := []string{producer}
			for i, s := range f.deliver(t, m, 3) {
				equal(t, "name", s.Name(), "process orders")
				equal(t, "parent", traceparent(s.Parent()), "")
				equal(t, "links", links(s), want)
				equal(t, "attempt", attr(s, "longshore.attempt"), int64(i+1))
				equal(t, "ID", attr(s, "messaging.message.id"), id)
				equal(t, "status", s.Status().Description, "bad byte \uFFFD")
				equal(t, "log lines", len(f.log.Lines("L-ERR", "message_id="+id, "span_id="+s.SpanContext().SpanID().String())), 1)
				want = []string{producer, traceparent(s.SpanContext())}
			}
			dead := f.Published("dead")[0]
			equal(t, "dead letter", []string{dead.Header("traceparent"), dead.Header(core.FailedSpanHeader)}, want)
		})
	}
}

func TestInvalidTraceHeadersAreIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(telemetry.ContinueTraces())
		host.Handle(f.shop.Subscription("orders"), ack)
		s := f.deliver(t, hosttest.Text("bread").With("traceparent", "00-\xff").With(core.FailedSpanHeader, strings.Repeat("-", 9999)), 1)[0]
		equal(t, "links", len(s.Links()), 0)
		equal(t, "parent", traceparent(s.Parent()), "")
	})
}

func TestTraceHeadersAreAddedOnlyWhereTheyAreHarmless(t *testing.T) {
	headerless, small := hosttest.Stored(), hosttest.Stored()
	headerless.Headers, small.MaxBytes = core.HeadersNone, 20
	for name, to := range map[string]core.Publishing{
		"native": hosttest.Stored(), "bare payload": hosttest.Enveloped(), "no headers": headerless, "size limit": small,
	} {
		inBubble(t, name, func(t *testing.T) {
			f := newFixture()
			f.Destination("news", to)
			f.Destination("next", to)
			news := host.To[[]byte](f.host, f.shop.To("news"))
			host.Handle(f.shop.Subscription("orders"), func(ctx context.Context, m *host.Message[[]byte]) error {
				_, err := news.Publish(ctx, m.Value)
				return err
			}, host.Forward(f.shop.To("next")))
			spans := f.deliver(t, hosttest.Text("bread"), 2)
			process, send := traceparent(spans[0].SpanContext()), traceparent(spans[1].SpanContext())
			equal(t, "name", spans[1].Name(), "send news")
			equal(t, "parent", traceparent(spans[1].Parent()), process)
			if name != "native" {
				process, send = "", ""
			}
			equal(t, "published", f.Published("news")[0].Header("traceparent"), send)
			equal(t, "forwarded", f.Published("next")[0].Header("traceparent"), process)
		})
	}
}

func TestFailedForwardGetsASpanAndKeepsTheProducersContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		f.FailPublishes("next", hosttest.Refused, 1)
		host.Handle(f.shop.Subscription("orders"), ack, host.Forward(f.shop.To("next")), host.MaxAttempts(2))
		spans := f.deliver(t, hosttest.Text("bread").With("traceparent", producer), 3)
		equal(t, "error", attr(spans[1], "error.type"), "*host.PublishError")
		equal(t, "parent", traceparent(spans[1].Parent()), traceparent(spans[0].SpanContext()))
		equal(t, "forwarded", f.Published("next")[0].Headers, core.Headers{{Name: "traceparent", Value: []byte(producer)}})
	})
}

func TestRepliesKeepTraceContextWithoutATracer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, headerless := hosttest.NewBroker(), hosttest.Stored()
		headerless.Headers = core.HeadersNone
		b.Destination("bare", headerless)
		h := host.New(withJournal(), windowtest.Automatic(b), hosttest.Logger(t))
		shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
		host.HandleReply(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) ([]byte, error) {
			return m.Value, nil
		}, host.ReplyTo(shop.To("default")))
		hosttest.Start(t, h, b)
		m := hosttest.Text("bread").With("traceparent", producer).With("tracestate", "a=1")
		b.Deliver("orders", m, m.With("reply-to", "named"), m.With("reply-to", "bare"))
		equal(t, "ReplyTo", b.WaitPublished(t, "default", 1)[0].Headers, m.Headers)
		equal(t, "reply-to", b.WaitPublished(t, "named", 1)[0].Headers, m.Headers)
		equal(t, "headers where none are supported", len(b.WaitPublished(t, "bare", 1)[0].Headers), 0)
	})
}

func TestContinueTracesAppliesToTheFirstAttemptOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(telemetry.ContinueTraces())
		host.HandleBatch(f.shop.Subscription("orders"), 2, time.Second, func(context.Context, []*host.Message[[]byte]) []error {
			return []error{host.Retry(nil)}
		}, host.MaxAttempts(2))
		spans := f.deliver(t, hosttest.Text("bread").With("traceparent", producer), 2)
		equal(t, "parents", []string{traceparent(spans[0].Parent()), traceparent(spans[1].Parent())}, []string{producer, ""})
		equal(t, "links", links(spans[1]), []string{producer, traceparent(spans[0].SpanContext())})
	})
}

func TestSpanHasTheMessagesType(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		host.On(host.HandleTypes(f.shop.Subscription("orders"), host.TypeHeader("type")), "placed", ack)
		span := f.deliver(t, hosttest.Text("bread").With("type", "placed"), 1)[0]
		equal(t, "type", attr(span, "longshore.message.type"), "placed")
	})
}

func TestEventsTraceAttributeContinuesTheTraceUnlessAHeaderHasOne(t *testing.T) {
	const other = "00-11111111111111111111111111111111-1111111111111111-01"
	event := hosttest.Text(`{"specversion":"1.0","id":"1","source":"/s","type":"t","traceparent":"` + producer + `","tracestate":"a=1"}`)
	for name, tt := range map[string]struct {
		m             hosttest.Message
		parent, state string
	}{
		"attribute": {event, producer, "a=1"},
		"header":    {event.With("traceparent", other), other, ""},
	} {
		inBubble(t, name, func(t *testing.T) {
			f := newFixture(telemetry.ContinueTraces())
			out := host.To[int](f.host, f.shop.To("out"))
			host.Handle(f.shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
				return out.PublishWith(m, 7)
			}, host.CloudEvents(), host.Publishes(out), host.Forward(f.shop.To("next")))
			spans := f.deliver(t, tt.m, 2)
			equal(t, "parent", traceparent(spans[0].Parent()), tt.parent)
			equal(t, "trace of the publish", f.Published("out")[0].Header("traceparent")[:35], tt.parent[:35])
			equal(t, "forwarded", f.Published("next")[0].Header("traceparent"), tt.parent)
			equal(t, "states", []string{f.Published("out")[0].Header("tracestate"), f.Published("next")[0].Header("tracestate")}, []string{tt.state, tt.state})
		})
	}
}
