// SPDX-License-Identifier: Apache-2.0

// Command production is longshore's side of the production and tutorial benchmarks: a service that sends
// orders through its outbox and a broker to its own inbox, in key order.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/host/service"
)

type shop struct {
	plugin   host.Plugin
	settings map[string]any
	topic    string
	driver   *workload.Production
	host     *host.Host
	orders   *host.Publisher[[]byte]
}

func main() {
	var s shop
	n := flag.Int("n", 10_000, "messages")
	database := flag.String("database", "", "PostgreSQL's URL")
	flag.StringVar(&s.plugin.Path, "plugin", "", "the transport's program")
	kafka := flag.String("url", "", "Kafka's address; without it, PostgreSQL is the broker")
	flag.StringVar(&s.topic, "topic", "orders", "an existing topic")
	flag.Parse()
	s.driver = workload.NewProduction(*n)

	var options []host.Option
	s.plugin.Name, s.settings = "postgres", map[string]any{"url": *database}
	if *kafka != "" {
		s.plugin.Name, s.settings = "kafka", map[string]any{"brokers": *kafka}
		options = append(options, host.WithOutboxOrderByKey())
	}

	stopProfile := workload.Profile()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := service.Service{Name: "shop", Journal: *database, Register: s.register, Setup: s.setup, Options: options}.Run(ctx)
	stop()
	stopProfile()
	if err != nil {
		log.Fatal(err)
	}
}

func (s *shop) register(h *host.Host) {
	broker := h.Endpoint("broker", s.plugin, s.settings)
	s.host = h
	s.orders = host.To[[]byte](h, broker.To(s.topic))
	host.Handle(broker.Subscription(s.topic, host.Options(map[string]any{"group": s.topic})), s.ship,
		host.Inbox(), host.Workers(workload.Connections), host.ByKey(), host.KeepOrder())
}

func (s *shop) setup(ctx context.Context, app *service.App) error {
	pool, journal, err := app.Postgres()
	if err != nil {
		return err
	}
	place := func(customer int, key string, payload []byte) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, workload.PlaceOrder, customer); err != nil {
				return err
			}
			return s.orders.PublishTx(ctx, journal.Tx(tx), payload, host.WithKey(key))
		})
	}
	go func() {
		if s.host.WaitReady(ctx) == nil { // if startup fails, the service reports the error
			s.driver.Run(os.Stdout, place)
		}
	}()
	return nil
}

func (s *shop) ship(ctx context.Context, m *host.Message[workload.Order]) error {
	if _, err := pgjournal.InboxTx(ctx).Exec(ctx, workload.ShipOrder, m.Value.Customer, m.Value.Number); err != nil {
		return err
	}
	s.driver.Shipped(&m.Value)
	return nil
}
