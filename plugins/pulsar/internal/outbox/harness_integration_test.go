// SPDX-License-Identifier: Apache-2.0

//go:build integration

package outbox_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/outbox"
	"github.com/longshore-go/longshore/plugins/pulsar/internal/topic"
)

// open returns an outbox at a broker, closed when the test ends.
func open(tb testing.TB, b *pulsarbroker.Broker, change ...func(*outbox.Config)) *kit {
	tb.Helper()
	return openAt(tb, b.URL(), change...)
}

func decode(position []byte) (topic.Name, topic.ID, error) { return topic.DecodePosition(position) }

// peer is a client of the library alone.
func peer(tb testing.TB, b *pulsarbroker.Broker) pulsar.Client {
	tb.Helper()
	c, err := pulsar.NewClient(pulsar.ClientOptions{
		URL: b.URL(), Logger: log.DefaultNopLogger(), MetricsRegisterer: prometheus.NewRegistry(), OperationTimeout: patience,
	})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(c.Close)
	return c
}

// read returns the first n messages of a topic.
func read(tb testing.TB, b *pulsarbroker.Broker, from string, n int) []pulsar.Message {
	tb.Helper()
	c, err := peer(tb, b).Subscribe(pulsar.ConsumerOptions{
		Topic: from, SubscriptionName: "reader", Type: pulsar.Exclusive, SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
	})
	if err != nil {
		tb.Fatal(err)
	}
	defer c.Close()
	return receive(tb, c, n)
}

func receive(tb testing.TB, c pulsar.Consumer, n int) []pulsar.Message {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), patience)
	defer cancel()
	var got []pulsar.Message
	for len(got) < n {
		m, err := c.Receive(ctx)
		if err != nil {
			tb.Fatalf("%d of %d messages: %v", len(got), n, err)
		}
		_ = c.Ack(m)
		got = append(got, m)
	}
	return got
}

// name returns the name of a topic that no other test has.
func name(tb testing.TB, suffix string) string {
	return fmt.Sprintf("%s-%s", clean(tb.Name()), suffix)
}

func clean(s string) string {
	b := []byte(s)
	for i, c := range b {
		if c == '/' || c == '#' || c == ' ' {
			b[i] = '-'
		}
	}
	return string(b)
}
