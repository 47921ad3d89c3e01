// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/testkit/rig"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// spans is a tracer that records its spans. It propagates the parent span's name in the header "trace".
type spans struct{ rig.HookLog }

type spanKey struct{}

func (s *spans) StartHandling(ctx context.Context, m host.Incoming) (context.Context, func(error)) {
	name := m.Header("trace") + ">" + m.Endpoint() + "/" + m.Subscription() + "/" + string(m.Payload())
	return context.WithValue(ctx, spanKey{}, name), func(err error) {
		s.Add("handled %s: %v, %s", name, err, m.Payload())
	}
}

func (s *spans) StartPublishing(ctx context.Context, o *host.Outgoing) (context.Context, func(error)) {
	within, _ := ctx.Value(spanKey{}).(string)
	name := within + ">" + o.To.Name
	o.SetHeader("trace", name)
	return context.WithValue(ctx, spanKey{}, name), func(err error) { s.Add("published %s: %v", name, err) }
}

// A trace continues from a publisher to the handler, and on to the handler's own publishes.
// Middleware runs inside the spans.
func TestTracer(t *testing.T) {
	var tracer spans
	inside := func(ctx context.Context, what string) {
		name, _ := ctx.Value(spanKey{}).(string)
		tracer.Add("inside %s %s", what, name)
	}
	q := rig.NewQueues()
	s := rig.NewService(t, host.WithTracer(&tracer), host.WithPublishMiddleware(func(next host.PublishNext) host.PublishNext {
		return func(ctx context.Context, o *host.Outgoing) (host.Receipt, error) {
			inside(ctx, "publishing")
			return next(ctx, o)
		}
	}))
	in := rig.Attach(s.Host, "in", q)
	orders, shipped := host.To[[]byte](s.Host, in.To("orders")), host.To[[]byte](s.Host, in.To("shipped"))
	host.Handle(in.Subscription("orders"), func(ctx context.Context, m *host.Message[[]byte]) error {
		switch string(m.Value) {
		case "bad":
			return host.Drop(errors.New("no stock"))
		case "panic":
			panic("boom")
		}
		_, err := shipped.Publish(ctx, m.Value)
		return err
	}, host.OnPanic(host.AsDrop), host.Middleware(func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			inside(ctx, "handling")
			return next(ctx, m)
		}
	}))
	host.Handle(in.Subscription("shipped"), rig.Acks)
	s.Serve(t)
	for _, v := range []string{"good", "bad", "panic"} {
		if _, err := orders.Publish(t.Context(), []byte(v)); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{
		"handled >orders>in/orders/bad: no stock, bad",
		"handled >orders>in/orders/good: <nil>, good",
		"handled >orders>in/orders/panic: the traced call panicked, panic",
		"handled >orders>in/orders/good>shipped>in/shipped/good: <nil>, good",
		"inside handling >orders>in/orders/bad",
		"inside handling >orders>in/orders/good",
		"inside handling >orders>in/orders/panic",
		"inside publishing >orders",
		"inside publishing >orders",
		"inside publishing >orders",
		"inside publishing >orders>in/orders/good>shipped",
		"published >orders>in/orders/good>shipped: <nil>",
		"published >orders: <nil>",
		"published >orders: <nil>",
		"published >orders: <nil>",
	}
	waittest.Until(t, "all spans have ended", func() bool { return len(tracer.All()) >= len(want) })
	s.ShutDown(t)
	slices.Sort(want)
	if d := cmp.Diff(want, tracer.All()); d != "" {
		t.Errorf("spans (-want +got):\n%s", d)
	}
}

func TestTracerPanicIsTreatedAsAHandlerPanic(t *testing.T) {
	q := rig.NewQueues()
	q.Put("orders", "one")
	q.End("orders")
	s := rig.NewService(t, host.WithTracer(panicking{}))
	host.Handle(rig.Attach(s.Host, "in", q).Subscription("orders"), rig.Acks, host.OnPanic(host.AsDrop))
	s.Launch(t)
	if err := s.Result(t); err != nil {
		t.Error(err)
	}
	if d := cmp.Diff([]string{"reject one"}, q.Verdicts("orders")); d != "" {
		t.Errorf("verdicts (-want +got):\n%s", d)
	}
}

type panicking struct{}

func (panicking) StartHandling(context.Context, host.Incoming) (context.Context, func(error)) {
	panic("no spans")
}

func (panicking) StartPublishing(context.Context, *host.Outgoing) (context.Context, func(error)) {
	panic("no spans")
}
