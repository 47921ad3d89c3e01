// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
)

// quiet keeps the host's log out of an example's output.
func quiet() host.Option { return host.WithLogger(slog.New(slog.DiscardHandler)) }

// This service tries each order three times and then dead-letters it. The host
// shuts down on its own once the subscription has caught up. The example uses an
// in-memory broker; without b.Replace(), the endpoint uses MQTT.
func Example() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	in := h.Endpoint("in", host.Plugin{Name: "mqtt"}, map[string]any{
		"url": "mqtt://localhost:1883", "client_id": "shipping", "session_expiry": "24h",
	})

	type order struct {
		ID int `json:"id"`
	}
	host.Handle(in.Subscription("orders"), func(_ context.Context, m *host.Message[order]) error {
		if m.Value.ID == 2 {
			return fmt.Errorf("order %d: no stock", m.Value.ID)
		}
		fmt.Println("shipped", m.Value.ID)
		return nil
	}, host.MaxAttempts(3), host.DeadLetterTo(in.To("orders/dead")))

	b.Deliver("orders", hosttest.JSON(order{1}), hosttest.JSON(order{2}), hosttest.JSON(order{3}))
	b.CatchUp() // makes Run return once these messages are handled
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	for _, m := range b.Published("orders/dead") {
		fmt.Printf("gave up on %s after %s attempts: %s\n",
			m.Text(), m.Header("x-longshore-attempts"), m.Header("x-longshore-reason"))
	}
	// Output:
	// shipped 1
	// shipped 3
	// gave up on {"id":2} after 3 attempts: order 2: no stock
}
