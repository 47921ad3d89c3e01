// SPDX-License-Identifier: Apache-2.0

//go:build integration

package pulsar_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	client "github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// connection connects an endpoint to the broker, and closes it when the test ends.
func connection(t *testing.T, b *pulsarbroker.Broker, set settings.Settings, u pluginapi.Usage) pluginapi.Conn {
	t.Helper()
	set.URL = cmp.Or(set.URL, settings.URL(b.URL()))
	e := configure(t, set)
	for i, d := range e.Inspect(u).Destinations {
		if len(d.Findings) > 0 {
			t.Fatalf("destination %d: %+v", i, d.Findings)
		}
	}
	c, err := e.Connect(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), waittest.Timeout)
		defer cancel()
		if _, err := c.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return c
}

// publish publishes messages and returns their receipts.
func publish(t *testing.T, c pluginapi.Conn, msgs ...pluginapi.Outgoing) []pluginapi.Receipt {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	return servicetest.Publish(ctx, t, c, msgs...)
}

var to = servicetest.Message

// withOptions returns m with the given publish options.
func withOptions(t *testing.T, m pluginapi.Outgoing, o settings.PublishOptions) pluginapi.Outgoing {
	t.Helper()
	var err error
	if m.Options, err = pluginapi.EncodeOptions(o); err != nil {
		t.Fatal(err)
	}
	return m
}

// readTopic subscribes to a topic from its beginning, and returns the first n messages.
func readTopic(t *testing.T, b *pulsarbroker.Broker, from, subscription string, n int) []client.Message {
	t.Helper()
	c, err := client.NewClient(client.ClientOptions{URL: b.URL(), Logger: log.DefaultNopLogger(), MetricsRegisterer: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s, err := c.Subscribe(client.ConsumerOptions{
		Topic: from, SubscriptionName: subscription, Type: client.Shared, SubscriptionInitialPosition: client.SubscriptionPositionEarliest,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
	defer cancel()
	var got []client.Message
	for len(got) < n {
		m, err := s.Receive(ctx)
		if err != nil {
			t.Fatalf("%d of %d messages: %v", len(got), n, err)
		}
		_ = s.Ack(m)
		got = append(got, m)
	}
	return got
}

// An invalid message is refused with a reason before it is sent. The next message is unaffected.
func TestPublishRefused(t *testing.T) {
	t.Parallel()
	b := broker.Broker(t)
	c := connection(t, b, settings.Settings{MaxMessageSize: 64 << 10}, pluginapi.Usage{})
	for _, tt := range []struct {
		name, topic string
		m           pluginapi.Outgoing
		code        core.FaultCode
		words       []string
	}{
		{"payload too large", "large", to("large", strings.Repeat("x", 64<<10+1)), core.FaultTooLarge, []string{"65537", "65536", "max_message_size"}},
		{"headers too large", "wide", to("wide", strings.Repeat("x", 64<<10), "h", strings.Repeat("y", 10<<10)), core.FaultTooLarge, []string{"limit"}},
		{"binary header", "text", to("text", "x", "x-bin", "\x00\xff"), core.FaultInvalid, []string{"x-bin", "UTF-8"}},
		{"repeated header", "twice", to("twice", "x", "X-Tenant", "a", "x-tenant", "b"), core.FaultInvalid, []string{"x-tenant", "twice"}},
		{"no topic", "", to("a/b", "x"), core.FaultInvalid, []string{"a/b"}},
		{"delay without storage", "", withOptions(t, to("non-persistent://a/b/c", "x"), settings.PublishOptions{DeliverAfter: core.Duration(time.Second)}), core.FaultInvalid, []string{"deliver_after", "non-persistent"}},
		{"sequence_id alone", "numbers", withOptions(t, to("numbers", "x"), settings.PublishOptions{SequenceID: new(int64(1))}), core.FaultInvalid, []string{"sequence_id", "producer_name"}},
		{"deliver_after too long", "late", withOptions(t, to("late", "x"), settings.PublishOptions{DeliverAfter: core.Duration(400 * 24 * time.Hour)}), core.FaultInvalid, []string{"deliver_after"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			msgs := []pluginapi.Outgoing{tt.m}
			if tt.topic != "" {
				msgs = append(msgs, to(tt.topic, "behind it"))
			}
			got := publish(t, c, msgs...)
			r := got[0]
			if r.Status != pluginapi.ReceiptRefused || r.Fault.Code != tt.code || r.Fault.Transient {
				t.Fatalf("receipt %v, %+v", r.Status, r.Fault)
			}
			text := fmt.Sprint(r.Fault, r.Fault.Diagnostics)
			for _, w := range tt.words {
				if !strings.Contains(text, w) {
					t.Errorf("%q lacks %q", text, w)
				}
			}
			if tt.topic == "" {
				return
			}
			if got[1].Status != pluginapi.ReceiptConfirmed {
				t.Fatalf("receipt of the next message: %v, %v", got[1].Status, got[1].Fault)
			}
			if m := readTopic(t, b, tt.topic, "reader", 1)[0]; string(m.Payload()) != "behind it" {
				t.Errorf("the topic has %.20q", m.Payload())
			}
		})
	}
}

// A delayed message never arrives early, although the broker rounds delays to its timer tick.
func TestPublishDelayed(t *testing.T) {
	t.Parallel()
	b, name := broker.Broker(t), rand.Text()
	c := connection(t, b, settings.Settings{}, pluginapi.Usage{})
	b.CreateSubscription(name, "s")
	const delay = 300 * time.Millisecond
	m, began := to(name, "x"), time.Now()
	m.DeliverAfter = delay
	if r := publish(t, c, m)[0]; r.Status != pluginapi.ReceiptConfirmed {
		t.Fatal(r.Status, r.Fault)
	}
	readTopic(t, b, name, "s", 1)
	if took := time.Since(began); took < delay {
		t.Errorf("the message arrived after %v, before its delay ended", took)
	}
}

func TestBrokerSizeLimitAppliesBelowMaxMessageSize(t *testing.T) {
	t.Parallel()
	b, name := broker.Broker(t), rand.Text()
	c := connection(t, b, settings.Settings{MaxMessageSize: 64 << 20}, pluginapi.Usage{})
	payload := strings.Repeat("\x00\xffab", 6<<20/4)
	r := publish(t, c, to(name, payload))[0]
	if r.Status != pluginapi.ReceiptRefused || r.Fault.Code != core.FaultTooLarge || !strings.Contains(r.Fault.Error(), fmt.Sprint(len(payload))) {
		t.Errorf("got status %v, %v; want a refusal that names the size", r.Status, r.Fault)
	}
	confirm(t, c, to(name, payload[:4<<20]))
	if got := readTopic(t, b, name, sub, 1)[0].Payload(); string(got) != payload[:4<<20] {
		t.Errorf("got %d wrong bytes", len(got))
	}
}
