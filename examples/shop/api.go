// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/jackc/pgx/v5"

	"github.com/longshore-go/longshore/host"
)

func (s *shop) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST /orders", jsonHandler(s.place))
	mux.Handle("POST /payments", jsonHandler(s.pay))
	mux.Handle("POST /cancellations", jsonHandler(s.cancel))
	mux.Handle("POST /stock", jsonHandler(s.restock))
	mux.Handle("GET /stock", jsonHandler(s.stock))
	return http.NewCrossOriginProtection().Handler(mux)
}

type goods struct {
	Item     string `json:"item"`
	Quantity int32  `json:"quantity"`
}

var errBadGoods = requestError{http.StatusBadRequest, "give an item and a positive quantity"}

// place stores an order. Its event is published only if the transaction commits.
func (s *shop) place(ctx context.Context, g goods) (any, error) {
	if g.Item == "" || g.Quantity < 1 {
		return nil, errBadGoods
	}
	placed := OrderPlaced{Item: g.Item, Quantity: g.Quantity}
	err := pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		const insert = "INSERT INTO orders (item, quantity, status) VALUES ($1, $2, 'placed') RETURNING id"
		if err := tx.QueryRow(ctx, insert, g.Item, g.Quantity).Scan(&placed.Order); err != nil {
			return err
		}
		return s.orders.PublishTx(ctx, s.journal.Tx(tx), placed, event("order.placed"), host.WithKey(fmt.Sprint(placed.Order)))
	})
	return placed, err
}

func (s *shop) pay(ctx context.Context, paid OrderPaid) (any, error) {
	if paid.Address == "" {
		return nil, requestError{http.StatusBadRequest, "give an order and an address"}
	}
	return paid, s.closeOrder(ctx, paid.Order, "paid", paid)
}

func (s *shop) cancel(ctx context.Context, cancelled OrderCancelled) (any, error) {
	return cancelled, s.closeOrder(ctx, cancelled.Order, "cancelled", cancelled)
}

// closeOrder gives an order its final status, and publishes the event order.paid or order.cancelled.
func (s *shop) closeOrder(ctx context.Context, order int64, status string, data any) error {
	return pgx.BeginFunc(ctx, s.pool, func(tx pgx.Tx) error {
		updated, err := tx.Exec(ctx, "UPDATE orders SET status = $2 WHERE id = $1 AND status = 'placed'", order, status)
		if err != nil {
			return err
		}
		if updated.RowsAffected() == 0 {
			return requestError{http.StatusConflict, "the order does not exist, or is already paid or cancelled"}
		}
		return s.orders.PublishTx(ctx, s.journal.Tx(tx), data, event("order."+status), host.WithKey(fmt.Sprint(order)))
	})
}

func (s *shop) restock(ctx context.Context, g goods) (any, error) {
	if g.Item == "" || g.Quantity < 1 {
		return nil, errBadGoods
	}
	const add = "INSERT INTO stock VALUES ($1, $2) ON CONFLICT (item) DO UPDATE SET quantity = stock.quantity + $2"
	_, err := s.pool.Exec(ctx, add, g.Item, g.Quantity)
	return g, err
}

func (s *shop) stock(ctx context.Context, _ struct{}) (any, error) {
	var stock map[string]int64
	err := s.pool.QueryRow(ctx, "SELECT json_object_agg(item, quantity) FROM stock").Scan(&stock)
	return stock, err
}
