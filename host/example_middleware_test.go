// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/middleware"
)

// Middleware wraps the handler, and its result is the message's outcome. The first
// middleware is the outermost.
func ExampleMiddleware() {
	// timed reports each handler's result.
	timed := func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			err := next(ctx, m)
			fmt.Printf("%s of %s: %v\n", m.Payload(), m.Subscription(), err)
			return err
		}
	}

	// admit accepts only messages that name a tenant.
	admit := func(next host.Next) host.Next {
		return func(ctx context.Context, m host.Incoming) error {
			if m.Header("tenant") == "" {
				return host.Drop(errors.New("no tenant"))
			}
			return next(ctx, m)
		}
	}

	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		return nil
	}, host.Middleware(timed, admit))

	b.Deliver("orders", hosttest.Text("bread").With("tenant", "north"), hosttest.Text("milk"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output:
	// bread of orders: <nil>
	// milk of orders: no tenant
}

// A message's correlation ID propagates to the messages its handler publishes.
func ExampleMiddleware_correlationID() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet(),
		host.WithDefaults(host.Middleware(middleware.CorrelationID())),
		host.WithPublishMiddleware(middleware.PublishCorrelationID()))
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	news := host.To[string](h, shop.To("news"))
	host.Handle(shop.Subscription("orders"), func(ctx context.Context, m *host.Message[[]byte]) error {
		_, err := news.Publish(ctx, "bread was sold")
		return err
	})

	b.Deliver("orders", hosttest.Text("bread").With("correlation-id", "order-7"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(b.Published("news")[0].Header("correlation-id"))
	// Output: order-7
}

// A message delivered twice with the same ID is handled once.
func ExampleMiddleware_deduplicate() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		fmt.Printf("baked %s\n", m.Value)
		return nil
	}, host.Middleware(middleware.Deduplicate("message-id", 1000, time.Hour)))

	b.Double("orders", 1) // the transport delivers the first message twice
	b.Deliver("orders", hosttest.Text("bread").With("message-id", "7"), hosttest.Text("rolls").With("message-id", "8"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(b.Verdicts("orders"))
	// Output:
	// baked bread
	// baked rolls
	// [1 ack 1 ack 2 ack]
}

// Publish middleware can inspect and modify each encoded message that the
// application sends.
func ExampleWithPublishMiddleware() {
	stamp := func(next host.PublishNext) host.PublishNext {
		return func(ctx context.Context, o *host.Outgoing) (host.Receipt, error) {
			o.SetHeader("sent-by", "bakery")
			return next(ctx, o)
		}
	}
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet(), host.WithPublishMiddleware(stamp))
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	news := host.To[string](h, shop.To("news"))

	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	if _, err := news.Publish(context.Background(), "fresh bread"); err != nil {
		fmt.Println(err)
	}
	if err := stop(); err != nil {
		fmt.Println(err)
	}
	m := b.Published("news")[0]
	fmt.Println(m.Text(), "by", m.Header("sent-by"))
	// Output: "fresh bread" by bakery
}

// AfterSettle reports the result of every delivery, including retries. Use it for
// custom metrics or for work that must follow the ack.
func ExampleAfterSettle() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		if string(m.Value) == "milk" {
			return host.Drop(errors.New("this is a bakery"))
		}
		return nil
	}, host.AfterSettle(func(_ context.Context, s host.Settled) {
		fmt.Printf("%s %s\n", s.Message.Payload, s.Result)
	}))

	b.Deliver("orders", hosttest.Text("bread"), hosttest.Text("milk"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output:
	// bread acked
	// milk dropped
}
