// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"fmt"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// HandleTypes gives each type of event on a topic its own handler.
func ExampleHandleTypes() {
	type Placed struct{ Item string }
	type Cancelled struct{ Reason string }

	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "kafka"}, nil)
	orders := host.HandleTypes(shop.Subscription("orders"), host.CloudEvents(), host.DeadLetterTo(shop.To("orders-dead")))
	host.On(orders, "order.placed", func(_ context.Context, m *host.Message[Placed]) error {
		fmt.Println("reserve", m.Value.Item)
		return nil
	})
	host.On(orders, "order.cancelled", func(_ context.Context, m *host.Message[Cancelled]) error {
		fmt.Println(m.CloudEvent().Source, "cancelled:", m.Value.Reason)
		return nil
	})

	b.Deliver("orders",
		hosttest.Text(`{"specversion": "1.0", "id": "1", "source": "/web", "type": "order.placed", "data": {"item": "rope"}}`),
		hosttest.Text(`{"specversion": "1.0", "id": "2", "source": "/web", "type": "order.cancelled", "data": {"reason": "late"}}`))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output:
	// reserve rope
	// /web cancelled: late
}
