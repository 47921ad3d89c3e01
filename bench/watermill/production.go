// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	"github.com/ThreeDotsLabs/watermill-sql/v4/pkg/sql"
	"github.com/ThreeDotsLabs/watermill/components/forwarder"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/bench/workload"
)

const (
	keyMetadata  = "key"
	pollInterval = 40 * time.Millisecond // as in longshore's relay; watermill's default is 1 s
)

// outboxSchema stores bytes, which saves PostgreSQL from parsing them as JSON.
var outboxSchema = sql.DefaultPostgreSQLSchema{GeneratePayloadType: bytea}

// production is watermill's side of the production benchmark. A forwarder publishes one message at a
// time, so the way to go faster in key order is to spread the keys over several outbox tables.
type production struct {
	url, topic string
	forwarders int
	driver     *workload.Production
	// Like longshore, it keeps the business transactions, the relay and the inbox in separate pools.
	business, relay, inbox *pgxpool.Pool
}

func runProduction(database, url, topic string, n, forwarders int) {
	ctx := context.Background()
	pool := func() *pgxpool.Pool {
		pool, err := pgxpool.New(ctx, database)
		check(err)
		return pool
	}
	p := &production{
		url: url, topic: topic, forwarders: forwarders, driver: workload.NewProduction(n),
		business: pool(), relay: pool(), inbox: pool(),
	}
	_, err := p.inbox.Exec(ctx, "CREATE TABLE inbox (id uuid PRIMARY KEY, handled timestamptz NOT NULL DEFAULT now())")
	check(err)
	p.startForwarders(ctx)
	s, err := kafkaSubscriber(url)
	check(err)
	router, err := message.NewRouter(message.RouterConfig{}, errorLogger)
	check(err)
	router.AddConsumerHandler("ship", topic, s, p.ship).AddMiddleware(retryInPlace.Middleware)
	go func() {
		<-router.Running()
		p.driver.Run(os.Stdout, p.place)
	}()
	check(router.Run(ctx))
}

func outboxTopic(i int) string { return fmt.Sprint("outbox_", i) }

func (p *production) startForwarders(ctx context.Context) {
	out, err := kafkaPublisherWith(p.url, kafka.NewWithPartitioningMarshaler(func(_ string, m *message.Message) (string, error) {
		return m.Metadata.Get(keyMetadata), nil
	}))
	check(err)
	in, err := sql.NewSubscriber(sql.BeginnerFromPgx(p.relay), sql.SubscriberConfig{
		SchemaAdapter: outboxSchema, OffsetsAdapter: sql.DefaultPostgreSQLOffsetsAdapter{},
		InitializeSchema: true, PollInterval: pollInterval,
	}, logger)
	check(err)
	for i := range p.forwarders {
		f, err := forwarder.NewForwarder(in, out, errorLogger, forwarder.Config{ForwarderTopic: outboxTopic(i)})
		check(err)
		go func() { check(f.Run(ctx)) }()
		<-f.Running()
	}
}

func (p *production) place(customer int, key string, payload []byte) error {
	ctx := context.Background()
	return pgx.BeginFunc(ctx, p.business, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, workload.PlaceOrder, customer); err != nil {
			return err
		}
		outbox, err := sql.NewPublisher(sql.TxFromPgx(tx), sql.PublisherConfig{SchemaAdapter: outboxSchema}, logger)
		if err != nil {
			return err
		}
		m := message.NewMessage(watermill.NewUUID(), payload)
		m.Metadata.Set(keyMetadata, key)
		config := forwarder.PublisherConfig{ForwarderTopic: outboxTopic(customer % p.forwarders)}
		return forwarder.NewPublisher(outbox, config).Publish(p.topic, m)
	})
}

// ship is a hand-written inbox, since watermill has none that shares the handler's transaction.
func (p *production) ship(m *message.Message) error {
	var order workload.Order
	if err := json.Unmarshal(m.Payload, &order); err != nil {
		return err
	}
	ctx := m.Context()
	return pgx.BeginFunc(ctx, p.inbox, func(tx pgx.Tx) error {
		marked, err := tx.Exec(ctx, "INSERT INTO inbox (id) VALUES ($1) ON CONFLICT DO NOTHING", m.UUID)
		if err != nil || marked.RowsAffected() == 0 {
			return err
		}
		if _, err := tx.Exec(ctx, workload.ShipOrder, order.Customer, order.Number); err != nil {
			return err
		}
		p.driver.Shipped(&order)
		return nil
	})
}
