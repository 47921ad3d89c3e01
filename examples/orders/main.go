// SPDX-License-Identifier: Apache-2.0

// Command orders is an order service with a transactional outbox and inbox. The service is in
// shop.go. This file places three orders, of which one is duplicated and one is rolled back.
// It needs a Pulsar broker, and a PostgreSQL database in which it can create tables:
//
//	make build
//	createdb shop
//	LONGSHORE_PLUGIN_DIR=$PWD/bin go run ./examples/orders postgres:///shop pulsar://127.0.0.1:6650 2>log
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	pulsar "github.com/longshore-go/longshore/plugins/pulsar/settings"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: orders POSTGRES_URL PULSAR_URL")
	}
	if err := run(os.Args[1], pulsar.URL(os.Args[2])); err != nil {
		log.Fatal(err)
	}
}

func run(database string, url pulsar.URL) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	pool, err := pgxpool.New(ctx, database)
	if err != nil {
		return err
	}
	defer pool.Close()
	j, err := pgjournal.Open(ctx, pool, "shop") // the same name in every replica
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, j.Close(context.Background())) }()
	if _, err := pool.Exec(ctx, schema); err != nil {
		return err
	}

	h := host.New(host.WithJournal(j))
	broker := h.Endpoint("broker", host.Plugin{Name: "pulsar"}, pulsar.Settings{URL: url, DefaultSubscription: "shop"})
	s := newShop(h, broker, pool, j)
	reservations := make(chan Reservation, 10)
	host.Handle(broker.Subscription("orders-reserved"), func(_ context.Context, m *host.Message[Reservation]) error {
		reservations <- m.Value
		return nil
	})

	ended := make(chan error, 1)
	go func() { ended <- h.Run(ctx); stop() }()
	if err = h.WaitReady(ctx); err == nil {
		err = demo(ctx, s, reservations)
	}
	stop()
	return errors.Join(err, <-ended)
}

func demo(ctx context.Context, s *shop, reservations <-chan Reservation) error {
	for i, quantity := range []int{2, 50, 3} {
		o := Order{Item: "rope", Quantity: quantity}
		if err := s.place(ctx, &o); errors.Is(err, errDeclined) {
			fmt.Printf("order %d is rolled back: %v\n", o.ID, err)
			continue
		} else if err != nil {
			return err
		}
		select {
		case r := <-reservations:
			fmt.Printf("order %d reserves %d of %s, which leaves %d\n", r.Order.ID, r.Order.Quantity, r.Order.Item, r.Left)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if i == 0 { // as can happen after a crash
			if _, err := s.placed.Publish(ctx, o, messageID(&o)); err != nil {
				return err
			}
			fmt.Printf("order %d is published again\n", o.ID)
		}
	}
	return nil
}
