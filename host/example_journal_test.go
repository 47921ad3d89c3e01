// SPDX-License-Identifier: Apache-2.0

package host_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/hosttest"
	"github.com/longshore-go/longshore/host/internal/testkit/memjournal"
	"github.com/longshore-go/longshore/host/journal"
)

// fakePostgres returns an in-memory database and its journal, so that the examples need no server.
func fakePostgres() (*memjournal.Database, *memjournal.Journal) {
	db := memjournal.New()
	return db, db.Open("shop", nil)
}

// A local retry publishes nothing, so other subscribers of the topic do not see it.
func ExampleLocalRetries() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "mqtt"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		if m.Attempt() == 1 {
			return errors.New("the warehouse is busy")
		}
		fmt.Printf("shipped %s at attempt %d\n", m.Value, m.Attempt())
		return nil
	}, host.LocalRetries(), host.MaxAttempts(3), host.DeadLetterTo(shop.To("orders/dead")))

	b.Deliver("orders", hosttest.Text("rope"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	fmt.Println("republished:", len(b.Published("orders")))
	// Output:
	// shipped rope at attempt 2
	// republished: 0
}

// The cancellation waits until the earlier message with the same key has succeeded.
func ExampleKeepOrder() {
	b := hosttest.NewBroker()
	h := host.New(b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "kafka"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[string]) error {
		fmt.Printf("%s %s, attempt %d\n", m.Key(), m.Value, m.Attempt())
		if m.Value == "placed" && m.Attempt() < 3 {
			return errors.New("the warehouse is busy")
		}
		return nil
	}, host.Workers(8), host.ByKey(), host.KeepOrder(), host.MaxAttempts(5), host.DeadLetterTo(shop.To("orders-dead")))

	key := host.WithKey("order-1")
	b.Deliver("orders", hosttest.Encode("placed", key), hosttest.Encode("cancelled", key))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output:
	// order-1 placed, attempt 1
	// order-1 placed, attempt 2
	// order-1 placed, attempt 3
	// order-1 cancelled, attempt 1
}

// After its last attempt, the message is kept in the journal with its error. This rule is the
// default with a journal, so you need it only to override a default of DeadLetterTo.
func ExampleStoreDeadLetters() {
	dir, err := os.MkdirTemp("", "shop")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "shop.db")
	j, err := journal.Open(path)
	if err != nil {
		log.Fatal(err)
	}
	defer j.Close()

	b := hosttest.NewBroker()
	h := host.New(host.WithJournal(j), b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "kafka"}, nil)
	host.Handle(shop.Subscription("orders"), func(context.Context, *host.Message[[]byte]) error {
		return errors.New("out of stock")
	}, host.MaxAttempts(3), host.Backoff(host.Constant(time.Millisecond)), host.StoreDeadLetters())

	b.Deliver("orders", hosttest.Text("rope"))
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		log.Fatal(err)
	}

	admin, err := journal.OpenAdmin(path) // or run "longshore dlq list shop.db"
	if err != nil {
		log.Fatal(err)
	}
	defer admin.Close()
	letters, err := admin.DeadLetters(context.Background(), journal.DeadLetterFilter{}, journal.Page{Limit: 10})
	if err != nil {
		log.Fatal(err)
	}
	for _, l := range letters {
		fmt.Printf("%s failed %d times: %s\n", l.Message.Payload, l.Attempts, l.Error)
	}
	// Output: rope failed 3 times: out of stock
}

// The broker delivers the first order twice, but its handler runs once.
func ExampleInbox() {
	_, j := fakePostgres() // in a service, set Service.Journal to a PostgreSQL URL
	defer j.Close(context.Background())

	b := hosttest.NewBroker()
	h := host.New(host.WithJournal(j), b.Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "kafka"}, nil)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[[]byte]) error {
		// Run your SQL on pgjournal.InboxTx(ctx). It commits if the handler returns nil.
		fmt.Printf("reserved %s\n", m.Value)
		return nil
	}, host.Inbox())

	rope := hosttest.Text("rope").With("message-id", "order-1")
	chain := hosttest.Text("chain").With("message-id", "order-2")
	b.Deliver("orders", rope, rope, chain)
	b.CatchUp()
	if err := h.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	// Output:
	// reserved rope
	// reserved chain
}

// Only the message of the committed transaction is published.
func ExamplePublisher_PublishTx() {
	ctx := context.Background()
	db, j := fakePostgres() // in a service, call App.Postgres
	defer j.Close(ctx)

	h := host.New(host.WithJournal(j), hosttest.NewBroker().Replace(), quiet())
	shop := h.Endpoint("shop", host.Plugin{Name: "kafka"}, nil)
	orders := host.To[string](h, shop.To("orders"))
	received := make(chan string, 2)
	host.Handle(shop.Subscription("orders"), func(_ context.Context, m *host.Message[string]) error {
		received <- m.Value
		return nil
	})
	stop, err := hosttest.Serve(h)
	if err != nil {
		log.Fatal(err)
	}

	for _, item := range []string{"anchor", "rope"} {
		// With PostgreSQL, call pgx.BeginFunc, and pass j.Tx(tx) to PublishTx.
		err := db.Transact(func(tx host.Tx) error {
			if err := orders.PublishTx(ctx, tx, item); err != nil {
				return err
			}
			if item == "anchor" {
				return errors.New("out of stock")
			}
			return nil
		})
		if err != nil {
			fmt.Printf("rolled back %s: %v\n", item, err)
		}
	}
	fmt.Println("received", <-received)
	if err := stop(); err != nil {
		fmt.Println(err)
	}
	// Output:
	// rolled back anchor: out of stock
	// received rope
}
