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

var definition = driver.Driver[settings.Settings]{
	Name: Name, Version: "0.1.0",
	Capabilities: core.Capabilities{
		Ack: core.AckSingle, Requeue: core.RequeueNow, Reject: core.RejectDrops, Counts: core.CountNative,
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
}

// Transport is the RabbitMQ transport.
type Transport struct{}

// New returns the transport.
func New() *Transport { return &Transport{} }

// Describe returns the transport's schemas and widest capabilities.
func (*Transport) Describe() pluginapi.Spec {
	spec := definition.Transport().Describe()
	deadLettering := spec.Ceilings[0]
	deadLettering.Reject = core.RejectDeadLetters
	spec.Ceilings = append(spec.Ceilings, deadLettering)
	return spec
}

// Configure validates the settings.
func (*Transport) Configure(s pluginapi.Settings) (pluginapi.Endpoint, error) {
	return definition.Transport().Configure(s)
}
