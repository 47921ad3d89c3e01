// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"reflect"

	file "github.com/longshore-go/longshore/plugins/file/settings"
	kafka "github.com/longshore-go/longshore/plugins/kafka/settings"
	mqtt "github.com/longshore-go/longshore/plugins/mqtt/settings"
	nats "github.com/longshore-go/longshore/plugins/nats/settings"
	pipe "github.com/longshore-go/longshore/plugins/pipe/settings"
	postgres "github.com/longshore-go/longshore/plugins/postgres/settings"
	pulsar "github.com/longshore-go/longshore/plugins/pulsar/settings"
	rabbitmq "github.com/longshore-go/longshore/plugins/rabbitmq/settings"
	sqs "github.com/longshore-go/longshore/plugins/sqs/settings"
	zmq "github.com/longshore-go/longshore/plugins/zmq/settings"
)

// transport is a bundled transport with the structs of its settings and options. A struct is nil
// if the transport has no such options.
type transport struct {
	name, title                  string
	settings, subscribe, publish any
}

func transports() []transport {
	return []transport{
		{"file", "Stream file", file.Settings{}, file.Subscription{}, nil},
		{"kafka", "Kafka", kafka.Settings{}, kafka.SubscribeOptions{}, nil},
		{"mqtt", "MQTT", mqtt.Settings{}, mqtt.SubscribeOptions{}, mqtt.PublishOptions{}},
		{"nats", "NATS", nats.Settings{}, nats.SubscribeOptions{}, nil},
		{"pipe", "Pipe", pipe.Settings{}, nil, nil},
		{"postgres", "PostgreSQL transport", postgres.Settings{}, postgres.SubscribeOptions{}, nil},
		{"pulsar", "Pulsar", pulsar.Settings{}, pulsar.SubscribeOptions{}, pulsar.PublishOptions{}},
		{"rabbitmq", "RabbitMQ", rabbitmq.Settings{}, rabbitmq.SubscribeOptions{}, rabbitmq.PublishOptions{}},
		{"sqs", "SQS and SNS", sqs.Settings{}, sqs.SubscribeOptions{}, nil},
		{"zmq", "ZeroMQ", zmq.Settings{}, nil, nil},
	}
}

const transportIntro = "This page lists every setting and option of the [`%[1]s` transport](../transports/%[1]s.md), as " +
	"`longshore plugin describe %[1]s` does.\n" +
	"Each heading is the name in YAML. The Go types are in [`plugins/%[1]s/settings`](../../../plugins/%[1]s/settings)."

func (t transport) page() page {
	return page{
		title:   t.title + " settings",
		intro:   fmt.Sprintf(transportIntro, t.name),
		goNames: true,
		sections: []section{
			transportSection("Settings", t.settings, "an endpoint's `settings`", "Host.Endpoint"),
			transportSection("Subscription options", t.subscribe, "a subscription's `options`", "host.Options"),
			transportSection("Publish options", t.publish, "the `options` of a `forward`", "host.WithOptions"),
		},
	}
}

// transportSection describes the struct value, which goes into the given YAML field or Go function.
func transportSection(title string, value any, field, function string) section {
	if value == nil {
		return section{title: title, intro: "This transport has none."}
	}
	return section{
		title:  title,
		intro:  fmt.Sprintf("In a service file, put these in %s. In Go, pass a `%T` to `%s`.", field, value, function),
		fields: reflect.TypeOf(value),
	}
}
