// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Command pulsarclient is the realistic benchmark's hand-written consumer on pulsar-client-go. It
// keeps the library's defaults, so acks are sent in groups and the broker does not confirm them.
// Like longshore, it logs each failure to standard error.
package main

import (
	"encoding/json"
	"flag"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	pulsarlog "github.com/apache/pulsar-client-go/pulsar/log"

	"github.com/longshore-go/longshore/bench/workload"
)

// nackDelay is the mean of longshore's first retry delay. No message fails twice.
const nackDelay = 925 * time.Millisecond

func main() {
	n := flag.Int("n", 100_000, "messages")
	url := flag.String("url", "", "the broker's address")
	topic := flag.String("topic", "orders", "the topic to read")
	subscription := flag.String("subscription", "orders", "the name of a shared subscription")
	failures := flag.Float64("failures", workload.Failures, "the share of messages that fail once")
	flag.Parse()

	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: *url, Logger: pulsarlog.NewLoggerWithSlog(slog.Default())})
	check(err)
	consumer, err := client.Subscribe(pulsar.ConsumerOptions{
		Topic: *topic, SubscriptionName: *subscription, Type: pulsar.Shared,
		SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
		NackRedeliveryDelay:         nackDelay,
		// The default buffer holds 10 messages, which is too few to feed all workers at once.
		MessageChannel: make(chan pulsar.ConsumerMessage, workload.Workers),
	})
	check(err)
	orders := workload.NewHandler(*n, *failures, os.Stdout)
	orders.Ready()
	for range workload.Workers {
		go work(consumer, orders)
	}
	select {} // block until the benchmark kills the process
}

func work(consumer pulsar.Consumer, orders *workload.Handler) {
	for m := range consumer.Chan() {
		var order workload.Order
		check(json.Unmarshal(m.Payload(), &order))
		if err := orders.Handle(&order); err != nil {
			slog.Warn("handler failed", "topic", m.Topic(), "id", m.ID(), "redeliveries", m.RedeliveryCount(), "error", err)
			consumer.Nack(m.Message)
			continue
		}
		check(consumer.Ack(m.Message))
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
