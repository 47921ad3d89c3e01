// SPDX-License-Identifier: Apache-2.0

// Package rabbitmq is the RabbitMQ transport, built on amqp091-go.
//
// A name is a queue, such as orders, or an exchange and a routing key, such as
// events/order.created. Quorum queues count deliveries, so their retries are requeues.
// Classic queues do not, so retries under an attempt limit are copies.
//
// # Caveats
//
// AMQP does not tell a client a queue's delivery limit, dead-letter exchange or consumer
// timeout, so the subscription's options state them. See docs/transports/rabbitmq.md.
package rabbitmq

import (
	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/pluginapi"
	"github.com/longshore-go/longshore/pluginapi/driver"
	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

// Name is the transport's name.
const Name = "rabbitmq"

// New returns the transport.
func New() pluginapi.Transport {
	return driver.Driver[settings.Settings]{
		Name: Name, Version: "0.1.0",
		Capabilities: core.Capabilities{
			Ack: core.AckSingle, Requeue: core.RequeueNow, Reject: core.RejectDeadLetters, Counts: core.CountNative,
			Address: "queue", Unsettled: core.UnsettledOnDisconnect, Durable: true,
		},
		Publishing: core.Publishing{
			Confirms: core.ConfirmStored, Retains: core.RetainTransport, Headers: core.HeadersNativeBytes, MaxHeaders: maxHeaders,
		},
		SubscriptionOptions: pluginapi.SchemaOf[settings.SubscribeOptions](),
		PublishOptions:      pluginapi.SchemaOf[settings.PublishOptions](),
		Dial:                dial,
		CheckSettings:       checkSettings,
		CheckSource:         checkSource,
		CheckDestination: func(set *settings.Settings, name string, p *core.Publishing) error {
			p.MaxBytes = set.MaxMessageSize
			return checkName("name", name)
		},
	}.Transport()
}
