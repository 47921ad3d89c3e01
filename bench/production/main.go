// SPDX-License-Identifier: Apache-2.0

// Command production is longshore's side of the production benchmark: a service that sends orders
// through its outbox and Kafka to its own inbox, in key order.
package main

import (
	"context"
	"flag"
	"log"
	"os"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/plugins/kafka/settings"
)

type shop struct {
	plugin, brokers, topic string
	driver                 *workload.Production
	host                   *host.Host
	orders                 *host.Publisher[[]byte]
}

func main() {
	var s shop
	n := flag.Int("n", 10_000, "messages")
	database := flag.String("database", "", "PostgreSQL's URL")
	flag.StringVar(&s.plugin, "plugin", "", "the Kafka transport's program")
	flag.StringVar(&s.brokers, "url", "", "Kafka's address")
	flag.StringVar(&s.topic, "topic", "orders", "an existing topic")
	flag.Parse()
	s.driver = workload.NewProduction(*n)

	stopProfile := workload.Profile()
	err := service.Service{
		Name: "shop", Journal: *database, Register: s.register, Setup: s.setup,
		Options: []host.Option{host.WithOutboxOrderByKey()},
	}.Run(context.Background())
	stopProfile()
	if err != nil {
		log.Fatal(err)
	}
}

func (s *shop) register(h *host.Host) {
	kafka := h.Endpoint("kafka", host.Plugin{Name: "kafka", Path: s.plugin}, settings.Settings{Brokers: s.brokers})
	s.host = h
	s.orders = host.To[[]byte](h, kafka.To(s.topic))
	host.Handle(kafka.Subscription(s.topic, host.Options(settings.SubscribeOptions{Group: s.topic})), s.ship,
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
		if s.host.WaitReady(ctx) == nil { // the service reports a failure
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
