// SPDX-License-Identifier: Apache-2.0

// Command quickstart reads orders from standard input and prints the shipped ones. It keeps
// waiting retries and dead letters in orders.db in the working directory. The sample input has
// an order without an address, so this run ends with status 6:
//
//	LONGSHORE_PLUGIN_DIR=$PWD/bin go run ./examples/quickstart < examples/quickstart/orders.txt
package main

import (
	"context"
	"errors"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
)

type Order struct {
	ID      int
	Address string
}

var orders = service.Service{Name: "orders", Journal: "orders.db", Register: register}

func main() { orders.Main() }

func register(h *host.Host) {
	pipe := h.Endpoint("pipe", host.Plugin{Name: "pipe", Stdio: &host.Stdio{}}, nil)
	host.Handle(pipe.Subscription("orders"), ship, host.Forward(pipe.To("shipped")))
}

func ship(ctx context.Context, m *host.Message[Order]) error {
	if m.Value.Address == "" {
		return host.DeadLetter(errors.New("order has no address")) // a plain error is retried
	}
	return nil // forward, then ack
}
