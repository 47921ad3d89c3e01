// SPDX-License-Identifier: Apache-2.0

// Command quickstart reads orders from standard input and prints the shipped orders
// and dead letters. It keeps waiting retries in retries.db in the working directory.
//
//	LONGSHORE_PLUGIN_DIR=$PWD/bin go run ./examples/quickstart < examples/quickstart/orders.txt
package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/plugins/pipe/settings"
)

type Order struct {
	ID      int
	Address string
}

func main() {
	j, err := journal.Open("retries.db") // waiting retries survive a crash
	if err != nil {
		log.Fatal(err)
	}
	h := host.New(host.WithJournal(j))
	register(h)
	if err := errors.Join(host.RunUntilSignal(context.Background(), h), j.Close()); err != nil {
		log.Fatal(err)
	}
}

func register(h *host.Host) {
	pipe := h.Endpoint("pipe", host.Plugin{Name: "pipe", Stdio: &host.Stdio{}}, settings.Settings{Loopback: true})
	host.Handle(pipe.Subscription("orders"), func(ctx context.Context, m *host.Message[Order]) error {
		if m.Value.Address == "" {
			return errors.New("order has no address") // retry, up to MaxAttempts
		}
		return nil // forward, then ack
	}, host.Forward(pipe.To("shipped")),
		host.MaxAttempts(3), host.Backoff(host.Constant(time.Second)),
		host.DeadLetterTo(pipe.To("dead")), host.OnUndecodable(host.AsDeadLetter))
}
