// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Command bareclient is the ordinary benchmark's hand-written consumer on pgx, amqp091-go or franz-go.
// It acks after the handler, and has no retries.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"flag"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/bench/workload"
)

const (
	createQueue = "CREATE TABLE queue (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, payload bytea)"
	enqueue     = "WITH inserted AS (INSERT INTO queue (payload) SELECT unnest($1::bytea[])) SELECT pg_notify('queue', '')"
	dequeue     = "DELETE FROM queue WHERE id = (SELECT id FROM queue ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING payload"
)

type consumer struct {
	url, topic string
	orders     *workload.Handler
}

func main() {
	n := flag.Int("n", 500, "messages")
	broker := flag.String("broker", "", "postgres, rabbitmq or kafka")
	url := flag.String("url", "", "the broker's address")
	topic := flag.String("topic", "orders", "on RabbitMQ and Kafka, an existing queue or topic")
	workers := flag.Int("calls", 1, "on PostgreSQL, concurrent handler calls")
	work := flag.Duration("work", workload.Work, "the duration of a handler call")
	feed := flag.Bool("feed", false, "publish the messages to PostgreSQL instead")
	later := flag.Int("later", 0, "with -feed, messages to publish at a steady pace, after the first n")
	pace := flag.Duration("pace", workload.Pace, "with -feed, the time between the later messages")
	flag.Parse()
	ctx := context.Background()
	if *feed {
		feedPostgres(ctx, *url, *n, *later, *pace)
		return
	}

	c := consumer{url: *url, topic: *topic, orders: workload.NewHandler(*n, 0, os.Stdout)}
	c.orders.SetWork(*work)
	switch *broker {
	case "postgres":
		for range *workers {
			go c.onPostgres(ctx)
		}
		select {} // block until the benchmark kills the process
	case "rabbitmq":
		c.onRabbitMQ(ctx)
	case "kafka":
		c.onKafka(ctx)
	default:
		log.Fatalf("unknown broker %q", *broker)
	}
}

func feedPostgres(ctx context.Context, url string, n, later int, pace time.Duration) {
	conn := must(pgx.Connect(ctx, url))
	must(conn.Exec(ctx, createQueue))
	workload.Feed(n, later, 1, pace, func(_ int, payloads [][]byte) {
		must(conn.Exec(ctx, enqueue, payloads))
	})
}

// onPostgres handles each message in the transaction that deletes it. It waits for a notification
// when the queue is empty.
func (c consumer) onPostgres(ctx context.Context) {
	conn := must(pgx.Connect(ctx, c.url))
	must(conn.Exec(ctx, "LISTEN queue"))
	for {
		err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
			var payload []byte
			if err := tx.QueryRow(ctx, dequeue).Scan(&payload); err != nil {
				return err
			}
			c.handle(payload)
			return nil
		})
		if errors.Is(err, pgx.ErrNoRows) {
			_, err = conn.WaitForNotification(ctx)
		}
		check(err)
	}
}

// onRabbitMQ prefetches one message, as RabbitMQ's tutorial on work queues does.
func (c consumer) onRabbitMQ(ctx context.Context) {
	conn := must(amqp.Dial(c.url))
	channel := must(conn.Channel())
	check(channel.Qos(1, 0, false))
	for d := range must(channel.ConsumeWithContext(ctx, c.topic, "", false, false, false, false, nil)) {
		c.handle(d.Body)
		check(d.Ack(false))
	}
}

// onKafka relies on franz-go's automatic commits, which cover only the records of earlier polls.
func (c consumer) onKafka(ctx context.Context) {
	client := must(kgo.NewClient(kgo.SeedBrokers(c.url), kgo.ConsumerGroup(rand.Text()), kgo.ConsumeTopics(c.topic)))
	for {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { c.handle(r.Value) })
	}
}

func (c consumer) handle(payload []byte) {
	var order workload.Order
	check(json.Unmarshal(payload, &order))
	check(c.orders.Handle(&order))
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
