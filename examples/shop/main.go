// SPDX-License-Identifier: Apache-2.0

// Command shop is an order system on PostgreSQL. Its HTTP API publishes events through the outbox,
// and its worker handles them with the inbox. To run it on a temporary database:
//
//	make shop
package main

import (
	"cmp"
	"context"
	"net/http"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/host/service"
)

type shop struct {
	pool      *pgxpool.Pool
	journal   *pgjournal.Journal
	orders    *host.Publisher[any] // the topic has several event types
	shipments *host.Publisher[Shipment]
}

func main() { new(shop).service().Main() }

func (s *shop) service() service.Service {
	return service.Service{Name: "shop", Journal: os.Getenv("DATABASE_URL"), Register: s.register, Setup: s.setup}
}

func (s *shop) register(h *host.Host) {
	broker := connect(h)
	s.orders = host.To[any](h, broker.To("orders"))
	s.shipments = host.To[Shipment](h, broker.To("shipments"))
	orders := broker.Subscription("orders", host.Options(map[string]any{"group": "warehouse"}))
	events := host.HandleTypes(orders, host.CloudEvents(), host.Inbox(), host.Publishes(s.orders, s.shipments),
		host.Workers(4), host.ByKey(), host.KeepOrder())
	host.On(events, "order.placed", s.reserve)
	host.On(events, "order.paid", s.ship)
	host.On(events, "order.cancelled", s.release)
	host.On(events, "order.overdue", s.expire)
}

func (s *shop) setup(ctx context.Context, app *service.App) (err error) {
	s.pool, s.journal, err = app.Postgres()
	if err != nil {
		return err
	}
	if _, err := s.pool.Exec(ctx, schema); err != nil {
		return err
	}
	address := cmp.Or(os.Getenv("SHOP_ADDRESS"), "127.0.0.1:8080")
	return app.Serve(&http.Server{Addr: address, Handler: s.routes(), ReadTimeout: 10 * time.Second})
}
