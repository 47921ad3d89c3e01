// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// Create publishers before Run and use them while the host is running.
func ExampleTo() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	out := h.Endpoint("out", host.Plugin{Name: "pulsar"}, nil)
	shipped := host.To[map[string]int](h, out.To("shipped"))

	stop, err := hosttest.Serve(h) // in a service: go h.Run(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	_, err = shipped.Publish(context.Background(), map[string]int{"id": 7}, host.WithHeader("x-tenant", "acme"))
	fmt.Println(err, b.Published("shipped")[0].Text())
	fmt.Println(stop())
	// Output:
	// <nil> {"id":7}
	// <nil>
}

// Send options set a message's headers, deduplication ID, delivery delay and
// timeout.
func ExampleSendOption() {
	b := hosttest.NewBroker()
	able := hosttest.Stored()
	able.Dedups, able.MaxDelay = true, time.Hour
	b.Destination("reminders", able)
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil)
	reminders := host.To[[]byte](h, shop.To("reminders"))

	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	for range 2 {
		_, err := reminders.Publish(context.Background(), []byte("fetch the bread"),
			host.WithHeader("tenant", "north"), host.WithContentType("text/plain"),
			host.WithDedupID("bread-7"), host.WithDelay(time.Minute), host.WithTimeout(5*time.Second))
		if err != nil {
			fmt.Println(err)
		}
	}
	if _, err := reminders.Publish(context.Background(), nil, host.WithDelay(2*time.Hour)); err != nil {
		fmt.Println("too long a delay is refused before anything is sent")
	}
	for _, m := range b.Published("reminders") {
		fmt.Println(m.Text(), m.Header("tenant"), m.Header("content-type"), m.Delay)
	}
	fmt.Println(stop())
	// Output:
	// too long a delay is refused before anything is sent
	// fetch the bread north text/plain 1m0s
	// <nil>
}

// PublishAsync avoids waiting for a round trip per message. OrderedReceipts makes
// the publishes complete in order.
func ExamplePublisher_PublishAsync() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil)
	news := host.To[int](h, shop.To("news"), host.InFlight(16, 1<<20), host.OrderedReceipts())

	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx := context.Background()
	var last *host.Pending
	for i := range 100 {
		if last, err = news.PublishAsync(ctx, i); err != nil {
			fmt.Println(err)
		}
	}
	_, err = last.Receipt(ctx) // all earlier publishes are complete too
	fmt.Println(len(b.Published("news")), "stored,", err)
	fmt.Println(stop())
	// Output:
	// 100 stored, <nil>
	// <nil>
}

// PublishWith buffers messages. They are published before the ack if the handler
// succeeds, and discarded if it fails.
func ExamplePublisher_PublishWith() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	bills := host.To[string](h, shop.To("bills"))
	parcels := host.To[string](h, shop.To("parcels"))
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[string]) error {
		if err := bills.PublishWith(m, "bill for "+m.Value); err != nil {
			return err
		}
		if err := parcels.PublishWith(m, "parcel of "+m.Value); err != nil {
			return err
		}
		if m.Attempt() == 1 {
			return errors.New("the printer is out of paper") // so no bill is published
		}
		return nil
	}, host.MaxAttempts(2), host.DeadLetterTo(shop.To("orders/dead")), host.Publishes(bills, parcels))

	b.Deliver("orders", hosttest.JSON("bread"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(b.Published("bills"), b.Published("parcels"))
	// Output: ["\"bill for bread\""] ["\"parcel of bread\""]
}

// MaybeSent reports whether resending a failed publish could create a duplicate.
func ExamplePublishError() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil)
	news := host.To[string](h, shop.To("news"))

	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, how := range []hosttest.PublishFailure{hosttest.Refused, hosttest.Unanswered} {
		b.FailPublishes("news", how, 1)
		_, err := news.Publish(context.Background(), "fresh bread")
		var failed *host.PublishError
		if errors.As(err, &failed) {
			fmt.Println("to", failed.To, "maybe sent:", failed.MaybeSent)
		}
	}
	fmt.Println(stop())
	_, err = news.Publish(context.Background(), "too late")
	fmt.Println("nothing was sent:", errors.Is(err, host.ErrEndpointDown))
	// Output:
	// to news@shop maybe sent: false
	// to news@shop maybe sent: true
	// <nil>
	// nothing was sent: true
}

// Forward publishes each handled message before acking it. Replace changes the
// forwarded payload.
func ExampleForward() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	in := h.Endpoint("in", host.Plugin{Name: "mqtt"}, nil)
	out := h.Endpoint("out", host.Plugin{Name: "pulsar"}, nil)
	host.Handle(in.Subscription("readings"), func(_ context.Context, m *host.Message[[]byte]) error {
		m.Replace([]byte(strings.ToUpper(string(m.Value))))
		return nil
	}, host.Forward(out.To("archive")))

	b.Deliver("readings", hosttest.Text("warm").With("sensor", "7"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	for _, m := range b.Published("archive") {
		fmt.Println(m.Text(), "of sensor", m.Header("sensor"))
	}
	// Output: WARM of sensor 7
}

// Forward with a nil handler bridges two transports, with the usual retries and
// dead letters.
func ExampleForward_bridge() {
	mqtt, pulsar := hosttest.NewBroker(), hosttest.NewBroker()
	h := host.New(hosttest.ReplaceEach(map[string]*hosttest.Broker{"mqtt": mqtt, "pulsar": pulsar}), quiet())
	from := h.Endpoint("mqtt", host.Plugin{Name: "mqtt"}, nil)
	to := h.Endpoint("pulsar", host.Plugin{Name: "pulsar"}, nil)
	host.Handle[[]byte](from.Subscription("readings"), nil, host.Forward(to.To("readings")))

	pulsar.FailPublishes("readings", hosttest.Unavailable, 2) // the forward waits without using an attempt
	mqtt.Deliver("readings", hosttest.Text("warm"))
	mqtt.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(mqtt.Verdicts("readings"))
	fmt.Println(pulsar.Published("readings"))
	// Output:
	// [1 ack]
	// ["warm"]
}

// A two-way bridge receives the messages that it forwards. To prevent a loop, mark
// each forwarded message with a header, and skip the messages that have it.
// Use PublishWith, because the host refuses a cycle of Forward rules.
func Example_twoWayBridge() {
	east, west := hosttest.NewBroker(), hosttest.NewBroker()
	h := host.New(hosttest.ReplaceEach(map[string]*hosttest.Broker{"east": east, "west": west}), quiet())
	a := h.Endpoint("east", host.Plugin{Name: "nats"}, nil)
	b := h.Endpoint("west", host.Plugin{Name: "pulsar"}, nil)
	skipped := make(chan string, 2)
	bridge := func(from, to *host.Endpoint) {
		out := host.To[[]byte](h, to.To("weather"))
		host.Handle(from.Subscription("weather"), func(_ context.Context, m *host.Message[[]byte]) error {
			if m.Header("bridged-from") != "" {
				skipped <- fmt.Sprintf("%q stays in the %s", m.Value, from.Name())
				return nil
			}
			return out.PublishWith(m, m.Value, host.WithHeader("bridged-from", from.Name()))
		}, host.Publishes(out))
	}
	bridge(a, b)
	bridge(b, a)

	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	east.Deliver("weather", hosttest.Text("fog"))
	fmt.Println(<-skipped)
	west.Deliver("weather", hosttest.Text("rain"))
	fmt.Println(<-skipped)
	fmt.Println(stop())
	fmt.Println(west.Published("weather"), east.Published("weather"))
	// Output:
	// "fog" stays in the west
	// "rain" stays in the east
	// <nil>
	// ["fog"] ["rain"]
}

// The handler's result goes to the request's reply-to address, or to ReplyTo,
// before the request is acked.
func ExampleHandleReply() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	bank := h.Endpoint("bank", host.Plugin{Name: "mqtt"}, nil)
	type question struct{ From, To string }
	type answer struct{ Rate float64 }
	host.HandleReply(bank.Subscription("rates"), func(_ context.Context, m *host.Message[question]) (answer, error) {
		return answer{Rate: 1.25}, nil
	}, host.ReplyTo(bank.To("rates/answers")))

	ask := hosttest.JSON(question{"EUR", "USD"}).With("correlation-id", "42")
	b.Deliver("rates", ask, ask.With("reply-to", "desk/7"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	for _, name := range []string{"rates/answers", "desk/7"} {
		for _, m := range b.Published(name) {
			fmt.Println(name, m.Text(), m.Header("correlation-id"))
		}
	}
	// Output:
	// rates/answers {"Rate":1.25} 42
	// desk/7 {"Rate":1.25} 42
}

// Request sends a message and waits for the reply, on transports that support
// requests.
func ExampleRequest() {
	type question struct{ From, To string }
	type answer struct{ Rate float64 }
	b := hosttest.NewBroker()
	b.Respond("rates", func(m hosttest.Message) hosttest.Message {
		return hosttest.JSON(answer{1.25}).With("correlation-id", m.Header("correlation-id"))
	})
	h := host.New(b.Replace(), quiet())
	bank := h.Endpoint("bank", host.Plugin{Name: "zmq"}, nil)

	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx := context.Background()
	got, err := host.Request[question, answer](ctx, h, bank.To("rates"), question{"EUR", "USD"}, host.WithTimeout(5*time.Second))
	fmt.Println(got.Rate, err)

	_, err = host.Request[question, answer](ctx, h, bank.To("weather"), question{})
	var failed *host.RequestError
	if errors.As(err, &failed) {
		fmt.Println(failed.To, "does not answer; maybe sent:", failed.MaybeSent)
	}
	fmt.Println(stop())
	// Output:
	// 1.25 <nil>
	// weather@bank does not answer; maybe sent: false
	// <nil>
}
