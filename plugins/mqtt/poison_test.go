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

// Mosquitto drops the connection, without an ack, if a topic has more than 200 levels. The plugin must
// give up on that message and still deliver the others.
func TestMessageThatCausesDisconnectsIsGivenUp(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		qos     int
		session func(*settings.Settings)
	}{"QoS 0": {0, cleanSession}, "QoS 1": {1, cleanSession}, "QoS 2": {2, cleanSession}, "QoS 2, persistent session": {2, persistentSession}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := shared.For(t)
			sub := b.Subscribe(1, []string{"t"})
			d := connectAs(t, b.URL(), b.Name("pub"), row.session)
			msgs := outgoing(t, b.Name("t"), 100, settings.PublishOptions{QoS: new(1)})
			deep := servicetest.Message(strings.Repeat("a/", 250)+"a", "x")
			deep.Options = servicetest.Options(t, settings.PublishOptions{QoS: new(row.qos)})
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

// A filter that makes the server disconnect is no longer requested once Subscribe has timed out, even in
// a persistent session. Other subscriptions then work again.
func TestFilterThatCausesDisconnectsIsGivenUp(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	deep, good := registration(t, strings.Repeat("a/", 250)+"a", settings.SubscribeOptions{}), registration(t, b.Name("t"), settings.SubscribeOptions{})
	set := settingsFor(b.URL(), b.Name("svc"))
	persistentSession(&set)
	d := opened(t, set, usage(deep, good))
	s := d.subscribe(good)
	ctx, cancel := context.WithTimeout(d.ctx, 500*time.Millisecond)
	defer cancel()
	if _, err := d.conn.Subscribe(ctx, deep); err == nil {
		t.Fatal("the filter is granted")
	}
	d.mustPublish(outgoing(t, b.Name("t"), 1, settings.PublishOptions{})...)
	ds, _ := d.receive(s, 1)
	d.ack(s, ds...)
}
