// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// Shutdown waits for handlers and delayed retries until the drain limit, then
// reports the unfinished work.
func ExampleWithDrainLimit() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet(), host.WithDrainLimit(20*time.Millisecond))
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	begun, release := make(chan bool), make(chan bool)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		begun <- true
		<-release // ignores its context
		return nil
	})

	b.Deliver("orders", hosttest.Text("a wedding cake"))
	ctx, signal := context.WithCancel(context.Background())
	go func() {
		<-begun
		signal()
	}()
	err := h.Run(ctx)
	close(release)
	var cut *host.AbandonedError
	if errors.As(err, &cut) {
		for _, s := range cut.Subscriptions {
			if s.Handlers > 0 {
				fmt.Printf("%s: %d handler did not return\n", s.Subscription, s.Handlers)
			}
		}
	}
	// Output: orders: 1 handler did not return
}

// Health suits a status endpoint and can be marshaled as JSON. Ready suits a
// readiness probe.
func ExampleHost_Health() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error { return nil })

	show := func() {
		health := h.Health()
		fmt.Printf("%s, ready: %v\n", health.State, health.Ready)
		for _, e := range health.Endpoints {
			fmt.Printf("  %s is %s\n", e.Name, e.State)
		}
	}
	show()
	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	show()
	if err := stop(); err != nil {
		fmt.Println(err)
	}
	show()
	// Output:
	// new, ready: false
	// serving, ready: true
	//   shop is up
	// stopped, ready: false
	//   shop is stopped
}

// The host starts and runs while an optional endpoint is down, but is not ready
// until the endpoint is up.
func ExamplePlugin_optional() {
	orders, news := hosttest.NewBroker(), hosttest.NewBroker()
	h := host.New(hosttest.ReplaceEach(map[string]*hosttest.Broker{"orders": orders, "news": news}), quiet())
	in := h.Endpoint("orders", host.Plugin{Name: "pulsar"}, nil)
	h.Endpoint("news", host.Plugin{Name: "mqtt", Optional: true}, nil)
	host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		health := h.Health()
		fmt.Printf("baked %s; %s, ready: %v\n", m.Value, health.State, health.Ready)
		return nil
	})

	news.Down()
	orders.Deliver("orders", hosttest.Text("bread"))
	orders.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output: baked bread; serving, ready: false
}

// A subscription can be paused at any time, even before Run. Its messages wait
// until Resume.
func ExampleSubscription_Pause() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	orders := shop.Subscription("orders")
	baked := make(chan struct{})
	host.Handle(orders, func(_ context.Context, m *host.Message[[]byte]) error {
		fmt.Printf("baked %s\n", m.Value)
		close(baked)
		return nil
	})

	orders.Pause()
	b.Deliver("orders", hosttest.Text("bread"))
	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("ready:", h.Ready(), "paused:", orders.Paused())
	orders.Resume()
	<-baked
	fmt.Println(stop())
	// Output:
	// ready: true paused: true
	// baked bread
	// <nil>
}

// Seek replays messages that were already delivered.
func ExampleSubscription_Seek() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	market := h.Endpoint("market", host.Plugin{Name: "pulsar"}, nil)
	prices := market.Subscription("prices")
	handled := make(chan string)
	host.Handle(prices, func(_ context.Context, m *host.Message[string]) error {
		handled <- m.Value
		return nil
	})
	b.Deliver("prices", hosttest.JSON("wheat 210"), hosttest.JSON("barley 180"))

	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(<-handled)
	fmt.Println(<-handled)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := prices.Seek(ctx, host.Earliest()); err != nil {
		fmt.Println(err)
	}
	fmt.Println("again:", <-handled)
	fmt.Println("again:", <-handled)
	fmt.Println(stop())
	// Output:
	// wheat 210
	// barley 180
	// again: wheat 210
	// again: barley 180
	// <nil>
}
