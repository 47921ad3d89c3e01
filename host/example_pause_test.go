// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"fmt"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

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
