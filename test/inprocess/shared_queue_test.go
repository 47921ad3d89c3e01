// SPDX-License-Identifier: Apache-2.0

package inprocess

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/hostlink"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/plugins/file"
	"github.com/longshore-go/longshore/plugins/kafka"
	"github.com/longshore-go/longshore/plugins/mqtt"
	"github.com/longshore-go/longshore/plugins/nats"
	"github.com/longshore-go/longshore/plugins/postgres"
	"github.com/longshore-go/longshore/plugins/pulsar"
	"github.com/longshore-go/longshore/plugins/rabbitmq"
	"github.com/longshore-go/longshore/plugins/sqs"
	"github.com/longshore-go/longshore/plugins/zmq"
)

var offlineMQTT = values{"url": "mqtt://127.0.0.1:1", "client_id": "a", "session_expiry": "1h"}

func offlineURL(scheme string) values { return values{"url": scheme + "://127.0.0.1:1"} }

func subscriber(transport pluginapi.Transport, settings values, name string, options values) *host.Host {
	h := host.New(storage.Config{Path: "unused.db"}.Unopened(), host.WithLogger(slog.New(slog.DiscardHandler)))
	e := h.Endpoint("e", host.Plugin{InProcess: transport}, settings)
	host.Handle(e.Subscription(name, host.Options(options)), func(context.Context, *host.Message[[]byte]) error { return nil })
	return h
}

func TestSourceIsASharedQueueIfNoGroupCanSeparateServices(t *testing.T) {
	group := values{"group": "orders"}
	socket := func(pattern string) values { return values{"pattern": pattern, "bind": "tcp://127.0.0.1:0"} }
	for _, tt := range []struct {
		transport         pluginapi.Transport
		name              string
		settings, options values
		want              bool
	}{
		{rabbitmq.New(), "orders", offlineURL("amqp"), nil, true},
		{rabbitmq.New(), "orders", offlineURL("amqp"), group, true},
		{rabbitmq.New(), "orders", offlineURL("amqp"), values{"bindings": []string{"events/orders"}}, true},
		{rabbitmq.New(), "/events/orders", offlineURL("amqp"), nil, true},
		{rabbitmq.New(), "events/orders", offlineURL("amqp"), group, false},
		{rabbitmq.New(), "events/orders", offlineURL("amqp"), values{"temporary": true}, false},
		{sqs.New(), "orders", offlineSQS, nil, true},
		{zmq.New(), "orders", socket("queue"), nil, true},
		{zmq.New(), "orders", socket("fan-out"), nil, false},
		{kafka.New(), "orders", values{"brokers": "127.0.0.1:1"}, group, false},
		{nats.New(), "orders", offlineURL("nats"), group, false},
		{postgres.New(), "orders", offlineURL("postgres"), group, false},
		{pulsar.New(), "orders", offlineURL("pulsar"), values{"subscription": "orders"}, false},
		{mqtt.New(), "orders", offlineMQTT, nil, false},
		{mqtt.New(), "orders", offlineMQTT, group, false},
		{file.New(), "orders", values{"path": "unused.ss"}, group, false},
	} {
		t.Run(tt.transport.Describe().Name+" "+tt.name, func(t *testing.T) {
			h := subscriber(tt.transport, tt.settings, tt.name, tt.options)
			found, err := h.Check(t.Context())
			brokers := hostlink.Of(h).Checked().Brokers
			if len(brokers) != 1 {
				t.Fatalf("Check described no broker: %v, %v", found, err)
			}
			if got := brokers[0].Subscriptions[0].SharedQueue; got != tt.want {
				t.Errorf("with the options %v, got %t, want %t", tt.options, got, tt.want)
			}
		})
	}
}

func TestGroupOnASharedQueueIsRefusedWithTheWayToFanOut(t *testing.T) {
	group := values{"group": "shipping"}
	for way, h := range map[string]*host.Host{
		"exchange/key": subscriber(rabbitmq.New(), offlineURL("amqp"), "orders", group),
		"SNS topic":    subscriber(sqs.New(), offlineSQS, "orders", group),
	} {
		got := fmt.Sprint(h.Check(t.Context()))
		if !strings.Contains(got, "does not fan out") || !strings.Contains(got, way) {
			t.Errorf("got %s, want advice to fan out with %q", got, way)
		}
	}
}
