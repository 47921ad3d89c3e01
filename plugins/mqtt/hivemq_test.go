// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/hivemq"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

func TestHiveMQ(t *testing.T) {
	t.Parallel()
	broker := hivemq.Start(t)
	url := "mqtt://" + broker.Address

	// Most consumer cases are skipped. They leave a message unacked while waiting for more, which stalls HiveMQ.
	t.Run("conformance", func(t *testing.T) {
		runConformance(t, broker.Address, persistentSession, settings.SubscribeOptions{},
			"^(inspect/|request/|publish/(receipts|order|confirms|flush|half-close|headers|payload))")
	})

	t.Run("WebSocket", func(t *testing.T) { connectAs(t, broker.WebSocketURL, "").roundTrip("websocket") })

	t.Run("overlapping filters", func(t *testing.T) {
		d := connectAs(t, url, "")
		exact := d.subscribe(registration(t, "overlap/a", settings.SubscribeOptions{}))
		wildcard := d.subscribe(registration(t, "overlap/#", settings.SubscribeOptions{Filter: true}))
		d.mustPublish(servicetest.Message("overlap/a", "x"))
		servicetest.Expect(t, "deliveries", servicetest.Payloads([]pluginapi.Delivery{d.receiveOne(exact), d.receiveOne(wildcard)}), "x", "x")
	})

	t.Run("Latin-1 text is retried and dead-lettered", func(t *testing.T) {
		s, in := persistentService(t, url)
		s.Handle(in.Subscription("latin"), servicetest.Always(errors.New("no")),
			host.MaxAttempts(2), servicetest.QuickBackoff(), host.RetryTo(in.To("latin")), host.DeadLetterTo(in.To("dead")))
		peer := connectAs(t, url, "")
		dead := peer.subscribe(registration(t, "dead", settings.SubscribeOptions{}))
		s.Start()
		peer.mustPublish(servicetest.Message("latin", "caf\xe9", "content-type", "text/plain; charset=iso-8859-1"))
		s.AwaitRuns(2)
		servicetest.Expect(t, "dead letter", []string{string(peer.receiveOne(dead).Message.Payload)}, "caf\xe9")
		s.Stop()
	})

	t.Run("a resumed session redelivers only unacked messages", func(t *testing.T) {
		for qos := 1; qos <= 2; qos++ {
			name := fmt.Sprint("resume", qos)
			r := registration(t, name, settings.SubscribeOptions{QoS: &qos})
			d := opened(t, persistent(settingsFor(url, name)), usage(r))
			s := d.subscribe(r)
			d.mustPublish(servicetest.Message(name, "acked"))
			d.ack(s, d.receiveOne(s))
			d.mustPublish(outgoing(t, name, 1, settings.PublishOptions{QoS: &qos})...)
			d.receiveOne(s)
			d.close()

			d = opened(t, persistent(settingsFor(url, name)), usage(r))
			got, _ := d.receive(d.subscribe(r), 1)
			servicetest.Expect(t, "redelivered", servicetest.Payloads(got), "0")
		}
	})

	t.Run("one unacked message stalls delivery", func(t *testing.T) {
		d := connectAs(t, url, "")
		s := d.subscribe(registration(t, "stall", settings.SubscribeOptions{}))
		d.mustPublish(servicetest.Message("stall", "first"))
		first := d.receiveOne(s)
		d.mustPublish(outgoing(t, "stall", 59, settings.PublishOptions{})...)
		ctx, cancel := context.WithTimeout(d.ctx, time.Second)
		defer cancel()
		if b, _ := s.Receive(ctx, servicetest.AmpleRoom); len(b.Deliveries) > 0 {
			t.Fatalf("got %d messages while one was unacked; update the manual", len(b.Deliveries))
		}
		d.ack(s, first)
		for range 59 {
			d.ack(s, d.receiveOne(s))
		}
	})
}
