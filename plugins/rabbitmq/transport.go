// SPDX-License-Identifier: Apache-2.0

// Package rabbitmq is the RabbitMQ transport, built on amqp091-go.
//
// A name is either a queue, such as orders, or an exchange and a routing key, such as
// events/order.created. Quorum queues count deliveries, so the host retries a message by requeuing
// it. Classic queues do not, so with an attempt limit the host retries by publishing a copy that
// carries the count.
//
// # Caveats
//
// An AMQP client cannot query a queue's delivery limit, dead-letter exchange or consumer timeout,
// so you must declare them in the subscription's options. See docs/reference/transports/rabbitmq.md.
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
			ForwardsCarry: true,
		},
		SubscriptionOptions: pluginapi.SchemaOf[settings.SubscribeOptions](),
		PublishOptions:      pluginapi.SchemaOf[settings.PublishOptions](),
		RetriesReads:        true,
		Dial:                new(dialer).dial,
		CheckSettings:       checkSettings,
		CheckSource:         checkSource,
		CheckDestination: func(set *settings.Settings, name string, p *core.Publishing) error {
			p.MaxBytes = set.MaxMessageSize
			return checkName("name", name)
		},
	}.Transport()
}
