// SPDX-License-Identifier: Apache-2.0

package telemetry_test

import (
	"context"
	"testing"
	"testing/synctest"

	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/telemetry"
	"github.com/longshore-go/longshore/pluginapi"
)

// groupTransport gives the in-memory broker another name, and a consumer group.
type groupTransport struct {
	pluginapi.Transport
	name, group string
	temporary   bool
}

func (g groupTransport) Describe() pluginapi.Spec {
	spec := g.Transport.Describe()
	spec.Name = g.name
	return spec
}

func (g groupTransport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	e, err := g.Transport.Configure(s)
	return groupEndpoint{e, g}, err
}

type groupEndpoint struct {
	pluginapi.Endpoint
	transport groupTransport
}

func (e groupEndpoint) Inspect(u pluginapi.Usage) pluginapi.Inspection {
	inspection := e.Endpoint.Inspect(u)
	for i := range inspection.Registrations {
		r := &inspection.Registrations[i]
		r.Group, r.Temporary = e.transport.group, e.transport.temporary
	}
	return inspection
}

func newGroupFixture(g groupTransport, opts ...host.Option) *fixture {
	f, provider := newRecorder()
	g.Transport = f.Plugin().InProcess
	f.host = host.New(append(opts, withJournal(), host.WithLogger(f.log.Logger()), host.WithTracer(telemetry.NewTracer(provider)))...)
	f.shop = f.host.Endpoint("shop", host.Plugin{InProcess: g}, nil)
	return f
}

// describe returns a span's name, kind and attributes.
func describe(s trace.ReadOnlySpan) map[string]any {
	all := map[string]any{"name": s.Name(), "kind": s.SpanKind().String()}
	for _, a := range s.Attributes() {
		all[string(a.Key)] = a.Value.AsInterface()
	}
	return all
}

func TestSpansFollowTheMessagingConventions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newGroupFixture(groupTransport{name: "sqs", group: "warehouse"})
		f.FailPublishes("next", hosttest.Refused, 1)
		news := host.To[core.Message](f.host, f.shop.To("news"))
		host.Handle(f.shop.Subscription("orders"), func(ctx context.Context, m *host.Message[core.Message]) error {
			_, err := news.Publish(ctx, m.Value)
			return err
		}, host.Forward(f.shop.To("next")), host.MaxAttempts(1), host.DeadLetterTo(f.shop.To("dead")))
		m := hosttest.Text("bread").With(core.IDHeader, "m1").With("correlation-id", "c1")
		m.Name = "orders/north"
		spans := f.deliver(t, m, 3)

		equal(t, "process", describe(spans[0]), map[string]any{
			"name":                          "process orders",
			"kind":                          "consumer",
			"messaging.system":              "aws_sqs",
			"messaging.operation.name":      "process",
			"messaging.operation.type":      "process",
			"messaging.consumer.group.name": "warehouse",

			"messaging.destination.name":              "orders/north",
			"messaging.destination.template":          "orders",
			"messaging.destination.subscription.name": "orders",
			"messaging.message.id":                    "m1",
			"messaging.message.conversation_id":       "c1",
			"longshore.endpoint":                      "shop",
			"longshore.attempt":                       int64(1),
		})
		equal(t, "send", describe(spans[1]), map[string]any{
			"name":                              "send news",
			"kind":                              "producer",
			"messaging.system":                  "aws_sqs",
			"messaging.operation.name":          "send",
			"messaging.operation.type":          "send",
			"messaging.destination.name":        "news",
			"messaging.message.id":              "m1",
			"messaging.message.conversation_id": "c1",
			"longshore.endpoint":                "shop",
		})
		equal(t, "failed forward", describe(spans[2]), map[string]any{
			"name":                       "send next",
			"kind":                       "client",
			"messaging.system":           "aws_sqs",
			"messaging.operation.name":   "send",
			"messaging.operation.type":   "send",
			"messaging.destination.name": "next",
			"error.type":                 "*host.PublishError",
			"longshore.endpoint":         "shop",
		})
	})
}

func TestProcessSpanOmitsAGroupAndATemplateThatDoNotExist(t *testing.T) {
	for name, g := range map[string]groupTransport{
		"no group":        {name: "kafka"},
		"temporary group": {name: "kafka", group: "temporary 0", temporary: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			f := newGroupFixture(g)
			host.Handle(f.shop.Subscription("orders"), ack)
			got := describe(f.deliver(t, hosttest.Text("bread"), 1)[0])
			equal(t, "system", got["messaging.system"], "kafka")
			equal(t, "group", got["messaging.consumer.group.name"], nil)
			equal(t, "template", got["messaging.destination.template"], nil)
		})
	}
}

func TestSendSpanIsNotNamedAfterADestinationChosenForOneMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		news := host.To[int](f.host, f.shop.To("news"))
		host.Handle(f.shop.Subscription("orders"), func(ctx context.Context, _ *host.Message[[]byte]) error {
			_, err := news.Publish(ctx, 1, host.WithName("news/customer-17"))
			return err
		})
		span := f.deliver(t, hosttest.Text("bread"), 2)[1]
		equal(t, "name", span.Name(), "send")
		equal(t, "destination", attr(span, "messaging.destination.name"), "news/customer-17")
	})
}

func TestMetricsNameTheSystemAsSpansDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metrics := telemetry.NewMetrics()
		f := newGroupFixture(groupTransport{name: "sqs"}, host.WithMeter(metrics))
		host.Handle(f.shop.Subscription("orders"), ack)
		f.deliver(t, hosttest.Text("bread"), 1)
		scopes, err := metrics.Produce(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var got string
		for _, m := range scopes[0].Metrics {
			if m.Name == "messaging.client.consumed.messages" {
				system, _ := m.Data.(metricdata.Sum[int64]).DataPoints[0].Attributes.Value("messaging.system")
				got = system.AsString()
			}
		}
		equal(t, "system", got, "aws_sqs")
	})
}
