// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/service"
	"github.com/longshore-go/longshore/plugins/file"
)

const maxOrderSize = 64 << 10

type Order struct {
	ID      int
	Address string
}

type shop struct{ orders *host.Publisher[Order] }

func (s *shop) service() service.Service {
	return service.Service{Name: "shop", Journal: "shop.db", Register: s.register}.Link(file.New())
}

func (s *shop) register(h *host.Host) {
	stream := h.Endpoint("stream", host.Plugin{Name: "file"}, map[string]any{"path": "orders.ss"})
	s.orders = host.To[Order](h, stream.To("orders"))
	host.Handle(stream.Subscription("orders", host.Options(map[string]any{"group": "shipping"})), ship)
}

func ship(ctx context.Context, m *host.Message[Order]) error {
	if m.Value.Address == "" {
		return host.DeadLetter(errors.New("order has no address")) // a plain error is retried
	}
	slog.InfoContext(ctx, "shipped", "order", m.Value.ID)
	return nil
}

func (s *shop) api() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /orders", s.placeOrder)
	return mux
}

func (s *shop) placeOrder(w http.ResponseWriter, r *http.Request) {
	var order Order
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxOrderSize)).Decode(&order); err != nil {
		http.Error(w, "invalid order: "+err.Error(), http.StatusBadRequest)
		return
	}
	if _, err := s.orders.Publish(r.Context(), order); err != nil {
		slog.ErrorContext(r.Context(), "cannot publish an order", "error", err)
		http.Error(w, "cannot place the order: try again later", http.StatusServiceUnavailable)
		return
	}
	w.WriteHeader(http.StatusAccepted)
}
