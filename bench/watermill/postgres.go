// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-sql/v4/pkg/sql"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/longshore-go/longshore/bench/workload"
)

// tablesPerRetryTable is low enough that a retry table's subscriber is idle more than half of the time.
const tablesPerRetryTable = 8

// retrySchema returns only messages that are due. watermill's delayed subscriber does the same,
// but rounds the time to seconds and parses it from each row's metadata.
var retrySchema = sql.PostgreSQLQueueSchema{
	GeneratePayloadType: bytea,
	GenerateWhereClause: func(sql.GenerateWhereClauseParams) (string, []any) {
		return "created_at < now() - $1::interval", []any{meanDelay}
	},
}

// sqlTables describes the tables of a topic in PostgreSQL. A subscriber handles one message at a
// time, so the way to have many workers is to spread the keys over many tables.
type sqlTables struct {
	count int
	poll  time.Duration
	queue bool // delete acked rows, instead of storing an offset
}

func ordersTopic(table int) string { return fmt.Sprint("orders_", table) }

func retryTopic(table int) string { return fmt.Sprint("retries_", table/tablesPerRetryTable) }

// bytea is the payload column's type. Unlike the default, JSON, it needs no parsing by PostgreSQL.
func bytea(string) string { return "BYTEA" }

func (t sqlTables) config() sql.SubscriberConfig {
	c := sql.SubscriberConfig{PollInterval: t.poll, AckDeadline: new(time.Duration)}
	if t.queue {
		c.SchemaAdapter = sql.PostgreSQLQueueSchema{GeneratePayloadType: bytea}
		c.OffsetsAdapter = sql.PostgreSQLQueueOffsetsAdapter{DeleteOnAck: true}
	} else {
		c.SchemaAdapter = sql.DefaultPostgreSQLSchema{GeneratePayloadType: bytea}
		c.OffsetsAdapter = sql.DefaultPostgreSQLOffsetsAdapter{}
	}
	return c
}

func connect(url string, connections int) sql.Beginner {
	pool, err := pgxpool.New(context.Background(), fmt.Sprint(url, "&pool_max_conns=", connections))
	check(err)
	return sql.BeginnerFromPgx(pool)
}

// feed creates the tables and publishes to them.
func (t sqlTables) feed(url string, n, later int, pace time.Duration) {
	const connections = 8
	db, config := connect(url, connections), t.config()
	s, err := sql.NewSubscriber(db, config, logger)
	check(err)
	for table := range t.count {
		check(s.SubscribeInitialize(ordersTopic(table)))
	}
	p, err := sql.NewPublisher(db, sql.PublisherConfig{SchemaAdapter: config.SchemaAdapter}, logger)
	check(err)
	workload.Feed(n, later, t.count, pace, func(table int, payloads [][]byte) {
		messages := make([]*message.Message, len(payloads))
		for i, payload := range payloads {
			messages[i] = message.NewMessage(watermill.NewUUID(), payload)
		}
		check(p.Publish(ordersTopic(table), messages...))
	})
}

// onPostgres runs one subscriber per table. Each holds a connection until its batch is acked.
// Unless order is kept, failed messages go to retry tables, which have their own subscribers.
func (o *orders) onPostgres(t sqlTables) {
	db := connect(o.url, 2*t.count)
	s, err := sql.NewSubscriber(db, t.config(), logger)
	check(err)
	retries, err := sql.NewSubscriber(db, sql.SubscriberConfig{
		SchemaAdapter: retrySchema, OffsetsAdapter: sql.PostgreSQLQueueOffsetsAdapter{DeleteOnAck: true},
		InitializeSchema: true, PollInterval: pollInterval,
	}, logger)
	check(err)
	for table := range t.count {
		h := o.router.AddConsumerHandler(ordersTopic(table), ordersTopic(table), s, o.handleOnceRunning)
		if o.keepOrder {
			h.AddMiddleware(retryInPlace.Middleware)
			continue
		}
		moveFailures(h, retryPublisher{}, retryTopic(table))
		if table%tablesPerRetryTable == 0 {
			o.router.AddConsumerHandler(retryTopic(table), retryTopic(table), retries, o.handleOnceRunning)
		}
	}
}

// handleOnceRunning waits for all subscribers, or some tables would be drained before others start.
func (o *orders) handleOnceRunning(m *message.Message) error {
	<-o.router.Running()
	return decode(m, o.handler.HandleInTurn)
}

// retryPublisher inserts a failed message in the transaction that acks it, which saves a commit.
// The retry delay counts from the start of that transaction.
type retryPublisher struct{}

func (retryPublisher) Publish(topic string, messages ...*message.Message) error {
	tx, ok := sql.TxFromContext(messages[0].Context())
	if !ok {
		return errors.New("the message has no transaction")
	}
	p, err := sql.NewPublisher(tx, sql.PublisherConfig{SchemaAdapter: retrySchema}, logger)
	if err != nil {
		return err
	}
	return p.Publish(topic, messages...)
}

func (retryPublisher) Close() error { return nil }
