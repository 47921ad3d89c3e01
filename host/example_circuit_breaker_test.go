// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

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
	}, host.MaxAttempts(3), host.CircuitBreaker(host.Circuit{Of: 2, Share: 1, Pause: 50 * time.Millisecond}))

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
