// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// A message that makes the server end the connection is not sent for ever:
// Mosquitto does so at a topic of more than 200 levels, without an answer. What is
// published around it arrives.
func TestMessageThatEndsConnections(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		qos     int
		session func(*settings.Settings)
	}{"QoS 0": {0, cleanSession}, "QoS 1": {1, cleanSession}, "QoS 2": {2, cleanSession}, "QoS 2, persistent session": {2, keptSession}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := shared.For(t)
			sub := b.Subscribe(1, []string{"t"})
			d := connectAs(t, b.URL(), b.Name("pub"), row.session)
			msgs := outgoing(t, b.Name("t"), 100, settings.PublishOptions{QoS: new(1)})
			deep := servicetest.Message(strings.Repeat("a/", 250)+"a", "x")
			deep.Options = options(t, settings.PublishOptions{QoS: new(row.qos)})
			msgs[50] = deep
			rs := d.publish(msgs...)
			for i, r := range rs {
				switch {
				case i != 50 && r.Status != pluginapi.ReceiptConfirmed:
					t.Errorf("message %d: %d %v", i, r.Status, r.Fault)
				case i == 50 && row.qos > 0 && r.Status != pluginapi.ReceiptUnknown:
					t.Errorf("the message that ends connections: %d %v", r.Status, r.Fault)
				}
			}
			sub.Messages(99)
		})
	}
}

// A filter that makes the server end the connection is not asked for any longer
// than its subscription is waited for, in a kept session either.
func TestFilterThatEndsConnections(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	deep, good := registration(t, strings.Repeat("a/", 250)+"a", settings.SubscribeOptions{}), registration(t, b.Name("t"), settings.SubscribeOptions{})
	set := at(b.URL(), b.Name("svc"))
	keptSession(&set)
	d := opened(t, set, usage(deep, good))
	s := d.subscribe(good)
	ctx, cancel := context.WithTimeout(d.ctx, 500*time.Millisecond)
	defer cancel()
	if _, err := d.conn.Subscribe(ctx, deep); err == nil {
		t.Fatal("the filter is granted")
	}
	d.confirmed(outgoing(t, b.Name("t"), 1, settings.PublishOptions{})...)
	ds, _ := d.receive(s, 1)
	d.ack(s, ds...)
}
