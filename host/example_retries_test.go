// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// If the transport does not count attempts, retry copies carry the count. After the
// last attempt the message is dead-lettered, with the reason in its headers.
func ExampleMaxAttempts() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		fmt.Printf("attempt %d, the last: %v\n", m.Attempt(), m.Last())
		return errors.New("the till is broken")
	}, host.MaxAttempts(3), host.DeadLetterTo(shop.To("orders/dead")))

	b.Deliver("orders", hosttest.Text("three loaves"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	dead := b.Published("orders/dead")[0]
	fmt.Printf("%s: %s, %s attempts on %s\n", dead.Text(), dead.Header("x-longshore-reason"),
		dead.Header("x-longshore-attempts"), dead.Header("x-longshore-subscription"))
	// Output:
	// attempt 1, the last: false
	// attempt 2, the last: false
	// attempt 3, the last: true
	// three loaves: the till is broken, 3 attempts on orders
}

// MaxElapsed limits retries by time, with or without an attempt limit.
func ExampleMaxElapsed() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		return errors.New("the till is busy")
	}, host.MaxElapsed(20*time.Millisecond), host.Backoff(host.Constant(15*time.Millisecond).Jitter(0)),
		host.DeadLetterTo(shop.To("orders/dead")))

	b.Deliver("orders", hosttest.Text("bread"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	dead := b.Published("orders/dead")[0]
	first, err := time.Parse(time.RFC3339, dead.Header("x-longshore-first-failure"))
	fmt.Println(dead.Text(), "failed first on a day of", first.Year() >= 2025, err)
	// Output: bread failed first on a day of true <nil>
}

// Backoff delays retries without occupying a worker. This transport counts and
// delays redeliveries itself, so the message waits in the broker.
func ExampleBackoff() {
	b := hosttest.NewBroker()
	b.Source("orders", hosttest.CountingTopic())
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil)
	tries := 0
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		tries++
		if tries < 5 {
			return errors.New("the till is busy")
		}
		return nil
	}, host.Backoff(host.Exponential(time.Millisecond, 4*time.Millisecond).Jitter(0)),
		host.MaxAttempts(10), host.DeadLetterTo(shop.To("orders/dead")))

	b.Deliver("orders", hosttest.Text("three loaves"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	for _, v := range b.Verdicts("orders") {
		fmt.Println(v)
	}
	// Output:
	// 1 requeue after 1ms
	// 1 requeue after 2ms, attempt 2
	// 1 requeue after 4ms, attempt 3
	// 1 requeue after 4ms, attempt 4
	// 1 ack, attempt 5
}

// Snooze postpones a message that arrived too early, without counting an attempt.
func ExampleSnooze() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		if m.Snoozes() < 3 {
			return host.Snooze(time.Millisecond, errors.New("the oven is cold"))
		}
		fmt.Printf("baked %s at attempt %d\n", m.Value, m.Attempt())
		return nil
	}, host.MaxAttempts(1), host.DeadLetterTo(shop.To("orders/dead")))

	b.Deliver("orders", hosttest.Text("bread"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(b.Verdicts("orders"))
	// Output:
	// baked bread at attempt 1
	// [1 ack]
}

// RetryToFunc gives each tenant a separate retry queue.
func ExampleRetryToFunc() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		return fmt.Errorf("no stock for %s", m.Value)
	}, host.MaxAttempts(5), host.DeadLetterTo(shop.To("orders/dead")), host.RetryToFunc(func(m core.Message, attempt uint64) (core.Destination, error) {
		tenant, _ := m.Headers.Get("tenant")
		return shop.To(fmt.Sprintf("orders/%s/again", tenant)), nil
	}))

	b.Deliver("orders", hosttest.Text("bread").With("tenant", "north"), hosttest.Text("milk").With("tenant", "south"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println(b.Published("orders/north/again"), b.Published("orders/south/again"))
	// Output: ["bread"] ["milk"]
}

// The circuit breaker pauses the subscription during an outage, so that messages
// keep their attempts. After the pause it probes with one message.
func ExampleCircuitBreaker() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil)
	var failures atomic.Int64
	repaired := make(chan struct{})
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		if failures.Load() < 2 {
			failures.Add(1)
			return errors.New("the till is down")
		}
		<-repaired
		return nil
	}, host.MaxAttempts(3), host.DeadLetterTo(shop.To("orders/dead")),
		host.CircuitBreaker(host.Circuit{Of: 2, Share: 1, Pause: 50 * time.Millisecond}))

	for range 10 {
		b.Deliver("orders", hosttest.Text("bread"))
	}
	stop, err := hosttest.Serve(h)
	if err != nil {
		fmt.Println(err)
		return
	}
	health := func() host.SubscriptionHealth { return h.Health().Endpoints[0].Subscriptions[0] }
	limit := time.Now().Add(time.Minute)
	for health().State != host.SubscriptionTripped && time.Now().Before(limit) {
		time.Sleep(time.Millisecond)
	}
	fmt.Println(failures.Load(), "failures, then a pause:", health().State)
	close(repaired)
	for health().Counters.Acked < 10 && time.Now().Before(limit) {
		time.Sleep(time.Millisecond)
	}
	fmt.Println(stop(), health().Counters.Acked, "acked")
	// Output:
	// 2 failures, then a pause: tripped
	// <nil> 10 acked
}

// Explain shows how messages will be retried, without connecting to a broker.
func ExampleHost_Explain() {
	b := hosttest.NewBroker()
	b.Source("orders", hosttest.CountingQueue())
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "pulsar"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		return nil
	}, host.MaxAttempts(3), host.DeadLetterTo(shop.To("orders/dead")))

	tables, err := h.Explain(context.Background())
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Print(tables[0].Summary())
	// Output:
	// orders on shop (hosttest)
	//   Transport   acks: yes, nacks: yes, counts redeliveries: yes, own address: orders
	//   Retries     native nacks, because the transport can requeue; the transport counts attempts; the
	//               shortest outage that exhausts the attempts is 0s (no backoff)
	//
	//   Handler result                         What happens
	//   success                                ack
	//   drop                                   reject
	//   retry, error or panic (attempts 1-2)   nack
	//   retry, error or panic (attempt 3)      publish to orders/dead, ack
	//   dead-letter or undecodable             publish to orders/dead, ack
	//   retry after delay d (attempts 1-2)     wait d, nack
	//   snooze                                 wait, run again without counting an attempt
	//   not run (redelivered after attempt 3)  publish to orders/dead, ack
	//
	//   On a crash  Unacked messages are redelivered, so duplicates are possible. Waiting retries survive.
	//   Window      1 to 1024 in flight (4096 if distant), following the handler's pace; at most 8 MiB
}
