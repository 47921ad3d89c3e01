// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
)

const schema = `
CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, item text NOT NULL, quantity int NOT NULL);
CREATE TABLE IF NOT EXISTS stock (item text PRIMARY KEY, quantity int NOT NULL);
INSERT INTO stock VALUES ('rope', 100) ON CONFLICT DO NOTHING`

var errDeclined = errors.New("payment declined")

// Order is published when an order is placed.
type Order struct {
	ID       int
	Item     string
	Quantity int
}

// Reservation is published when an order's items are taken from the stock.
type Reservation struct {
	Order Order
	Left  int
}

// shop places orders and keeps the stock. Any number of replicas can run it.
type shop struct {
	pool     *pgxpool.Pool
	journal  *pgjournal.Journal
	placed   *host.Publisher[Order]
	reserved *host.Publisher[Reservation]
}

func newShop(h *host.Host, broker *host.Endpoint, pool *pgxpool.Pool, j *pgjournal.Journal) *shop {
	s := &shop{
		pool: pool, journal: j,
		placed:   host.To[Order](h, broker.To("orders-placed")),
		reserved: host.To[Reservation](h, broker.To("orders-reserved")),
	}
	host.Handle(broker.Subscription("orders-placed"), s.reserve, host.Inbox(), host.Publishes(s.reserved),
		host.MaxAttempts(10), host.Backoff(host.Exponential(time.Second, time.Minute)), host.StoreDeadLetters())
	return s
}

// place uses the outbox: the order is published if, and only if, its row is committed.
func (s *shop) place(ctx context.Context, o *Order) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		err := tx.QueryRow(ctx, "INSERT INTO orders (item, quantity) VALUES ($1, $2) RETURNING id", o.Item, o.Quantity).Scan(&o.ID)
		if err != nil {
			return err
		}
		if err := s.placed.PublishTx(ctx, s.journal.Tx(tx), *o, messageID(o)); err != nil {
			return err
		}
		if o.Quantity > 10 { // stands for any later step that fails
			return errDeclined
		}
		return nil
	})
}

// messageID is how the inbox recognises a duplicate. Without it, PublishTx sets a random ID.
func messageID(o *Order) host.SendOption {
	return host.WithHeader(core.IDHeader, fmt.Sprint("order-", o.ID))
}

// reserve uses the inbox: the update and the reservation commit together, once for each order.
func (s *shop) reserve(ctx context.Context, m *host.Message[Order]) error {
	r := Reservation{Order: m.Value}
	err := pgjournal.InboxTx(ctx).QueryRow(ctx, "UPDATE stock SET quantity = quantity - $2 WHERE item = $1 RETURNING quantity",
		r.Order.Item, r.Order.Quantity).Scan(&r.Left)
	if err != nil {
		return err // roll back and retry
	}
	return s.reserved.PublishWith(m, r)
}
