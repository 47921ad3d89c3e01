// SPDX-License-Identifier: Apache-2.0

package journal_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/journal"
)

// A retry outlives the host that scheduled it.
func Example() {
	dir, err := os.MkdirTemp("", "journal")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "retries.db")

	j, err := journal.Open(path)
	if err != nil {
		log.Fatal(err)
	}
	defer j.Close()

	// Like MQTT, this broker cannot delay a message.
	broker := hosttest.NewBroker()
	broker.Source("orders", hosttest.Session())
	broker.Deliver("orders", hosttest.Text("three loaves"))

	ctx, shutdown := context.WithCancel(context.Background())
	defer shutdown()
	h := host.New(host.WithJournal(j), broker.Replace(), host.WithLogger(slog.New(slog.DiscardHandler)))
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		shutdown()
		return host.RetryAfter(time.Hour, errors.New("the bakery is closed"))
	})
	if err := h.Run(ctx); err != nil {
		log.Fatal(err)
	}

	admin, err := journal.OpenAdmin(path)
	if err != nil {
		log.Fatal(err)
	}
	defer admin.Close()
	entries, err := admin.List(context.Background(), journal.Filter{}, "", 10)
	if err != nil {
		log.Fatal(err)
	}
	for _, e := range entries {
		fmt.Printf("%s for %s: %s\n", e.State, e.Copy.To, e.Copy.Message.Payload)
	}
	// Output: waiting for orders@shop: three loaves
}
