// SPDX-License-Identifier: Apache-2.0

// Command shipping is the README's service. It reads orders from Kafka, and keeps waiting retries
// and dead letters in shipping.db in the working directory. To try it, leave "make kafka"
// running and enter this in another terminal:
//
//	make build
//	. bin/kafka.env
//	export PATH="$PWD/bin:$PATH"
//	longshore pub -t kafka -s brokers="$KAFKA_BROKERS" -s auto_create=true paid-orders '{"ID": "A-1", "Address": "Pier 4"}'
//	go run ./examples/shipping --admin 127.0.0.1:9090
package main

import (
	"context"
	"errors"
	"log/slog"
	"os"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

type Order struct{ ID, Address string }

func main() {
	service.Service{Name: "shipping", Journal: "shipping.db", Register: register}.Main()
}

func register(h *host.Host) {
	cluster := settings.Settings{Brokers: os.Getenv("KAFKA_BROKERS"), AutoCreate: true}
	kafka := h.Endpoint("kafka", host.Plugin{Name: "kafka"}, cluster)
	orders := kafka.Subscription("paid-orders", host.Options(settings.SubscribeOptions{Group: "shipping"}))
	host.Handle(orders, ship, host.Workers(16))
}

func ship(ctx context.Context, m *host.Message[Order]) error {
	if m.Value.Address == "" {
		return host.DeadLetter(errors.New("order has no address")) // any other error is retried
	}
	slog.Info("shipped", "order", m.Value.ID)
	return nil
}
