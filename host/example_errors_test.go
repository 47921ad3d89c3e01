// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// OnError maps errors to outcomes, so the handler can return them unchanged.
func ExampleOnError() {
	errNoStock, errClosed := errors.New("no stock"), errors.New("closed")
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[string]) error {
		switch m.Value {
		case "bread":
			return fmt.Errorf("order %s: %w", m.Value, errNoStock)
		case "milk":
			return errClosed
		}
		_, err := strconv.Atoi(m.Value)
		return err
	}, host.MaxAttempts(3), host.DeadLetterTo(shop.To("orders/dead")),
		host.OnError(host.Is(errNoStock), host.AsDrop),
		host.OnError(host.As[*strconv.NumError](), host.NeverRetry)) // every other error is a retry

	b.Deliver("orders", hosttest.JSON("bread"), hosttest.JSON("seven"), hosttest.JSON("milk"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	for _, m := range b.Published("orders/dead") {
		fmt.Println(m.Text(), "after", m.Header("x-longshore-attempts"), "attempts:", m.Header("x-longshore-reason"))
	}
	// Output:
	// "seven" after 1 attempts: strconv.Atoi: parsing "seven": invalid syntax
	// "milk" after 3 attempts: closed
}

// A panic is recovered, logged with its stack and, by default, retried. The dead
// letter records it.
func ExampleOnPanic() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		var shelves []string
		fmt.Println(shelves[0])
		return nil
	}, host.OnPanic(host.AsDeadLetter), host.DeadLetterTo(shop.To("orders/dead")))

	b.Deliver("orders", hosttest.Text("bread"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	dead := b.Published("orders/dead")[0]
	fmt.Println(dead.Header("x-longshore-reason"))
	fmt.Println("with its stack:", dead.Header("x-longshore-stack") != "")
	// Output:
	// handler panicked: runtime error: index out of range [0] with length 0
	// with its stack: true
}

// Undecodable messages never reach the handler. By default they become dead letters,
// and this handler drops them instead.
func ExampleOnUndecodable() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	type order struct{ Loaves int }
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[order]) error {
		fmt.Println("baked", m.Value.Loaves)
		return nil
	}, host.OnUndecodable(host.AsDrop), host.DeadLetterTo(shop.To("orders/dead")))

	b.Deliver("orders", hosttest.Text("three loaves, please"), hosttest.JSON(order{3}))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println("dead letters:", len(b.Published("orders/dead")))
	// Output:
	// baked 3
	// dead letters: 0
}

// OnFinalFailure runs once for each message that fails permanently, on a separate
// goroutine from the handlers.
func ExampleOnFinalFailure() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		return errors.New("no flour")
	}, host.MaxAttempts(2), host.DeadLetterTo(shop.To("orders/dead")),
		host.OnFinalFailure(func(_ context.Context, f host.Failure) {
			fmt.Printf("%s: %v after %d attempts, kept in %s\n", f.Message.Payload, f.Err, f.Attempt, f.DeadLetter)
		}))

	b.Deliver("orders", hosttest.Text("bread"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output: bread: no flour after 2 attempts, kept in orders/dead@shop
}

// FailFast shuts down the host on a failure that needs investigation. The message
// stays unacked.
func ExampleHandlerError() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		panic("the books do not add up")
	}, host.OnPanic(host.FailFast))

	b.Deliver("orders", hosttest.Text("bread"))
	var failed *host.HandlerError
	var thrown *host.PanicError
	if err := h.Run(context.Background()); errors.As(err, &failed) && errors.As(err, &thrown) {
		fmt.Printf("%s: %v\n", failed.Subscription, thrown.Value)
	}
	fmt.Println(b.Verdicts("orders"))
	// Output:
	// orders: the books do not add up
	// [1 release]
}

// Startup reports all configuration errors together, before connecting.
func ExampleStartError() {
	h := host.New(quiet())
	in := h.Endpoint("in", hosttest.NewBroker().Plugin(), nil)
	in.Subscription("invoices")
	host.To[[]byte](h, core.Destination{Endpoint: "out", Name: "shipped"})

	var refused *host.StartError
	if err := h.Run(context.Background()); errors.As(err, &refused) {
		for _, f := range refused.Findings {
			fmt.Printf("%s%s: %s; %s\n", f.Subscription, f.Option, f.Message, f.Fix)
		}
	}
	// Output:
	// invoicesHandle: has no handler; call host.Handle for it
	// To: the endpoint of shipped@out is not attached; attach an endpoint named "out", or use another endpoint
}

// When an endpoint fails permanently, Run returns an EndpointError. The service
// should exit and let its process manager restart it.
func ExampleEndpointError() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		b.Break("orders", &core.Fault{Code: core.FaultDenied, Message: "the password was changed"})
		return nil
	})

	b.Deliver("orders", hosttest.Text("bread"))
	var lost *host.EndpointError
	if err := h.Run(context.Background()); errors.As(err, &lost) {
		fmt.Printf("%s, subscription %s: %v\n", lost.Endpoint, lost.Subscription, lost.Err)
	}
	// Output: shop, subscription orders: the password was changed
}
