// SPDX-License-Identifier: Apache-2.0

//go:build integration

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/longshore-go/longshore/internal/base/backoff"
)

// sizeLimit is the message size limit, in bytes, that the conformance suite expects its --refuse hook to set.
const sizeLimit = 2 << 10

// hooks maps command line arguments to the commands that the conformance suite runs.
var hooks = map[string]func(context.Context, destination) error{
	"nats create":       func(ctx context.Context, d destination) error { return putStream(ctx, d, -1) },
	"nats refuse":       func(ctx context.Context, d destination) error { return putStream(ctx, d, sizeLimit) },
	"nats fill on":      func(ctx context.Context, d destination) error { return fillStream(ctx, d, true) },
	"nats fill off":     func(ctx context.Context, d destination) error { return fillStream(ctx, d, false) },
	"rabbitmq create":   createQueue,
	"rabbitmq refuse":   limitQueue,
	"kafka create":      createTopic,
	"kafka refuse":      limitTopic,
	"postgres refuse":   limitPostgresTopic(sizeLimit, "disk_full"),
	"postgres fill on":  limitPostgresTopic(0, "disk_full"),
	"postgres fill off": freePostgresTopic,
	"postgres deny on":  limitPostgresTopic(0, "insufficient_privilege"),
	"postgres deny off": freePostgresTopic,
	"sqs create":        createSQSQueue,
	"sqs refuse":        limitSQSQueue,
}

// destination is the queue or topic that the conformance suite passes to a hook, with the plugin's settings.
type destination struct {
	name      string
	URL       string `json:"url"`
	Brokers   string `json:"brokers"`
	Endpoint  string `json:"endpoint"`
	QueueType string `json:"queue_type"`
}

func runHook(ctx context.Context, hook func(context.Context, destination) error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute) // the clients' default timeouts are too short
	defer cancel()
	d := destination{name: os.Getenv("LONGSHORE_CONFORM_NAME"), QueueType: amqp.QueueTypeQuorum}
	if err := json.Unmarshal([]byte(os.Getenv("LONGSHORE_CONFORM_SETTINGS")), &d); err != nil {
		return fmt.Errorf("read LONGSHORE_CONFORM_SETTINGS: %w", err)
	}
	return hook(ctx, d)
}

func withJetStream(d destination, use func(jetstream.JetStream) error) error {
	conn, err := nats.Connect(d.URL, nats.Timeout(time.Minute))
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	return use(js)
}

func putStream(ctx context.Context, d destination, maxMessageSize int32) error {
	return withJetStream(d, func(js jetstream.JetStream) error {
		_, err := js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: d.name, MaxMsgSize: maxMessageSize})
		return err
	})
}

// fillStream makes a stream refuse further messages, or removes that limit.
func fillStream(ctx context.Context, d destination, full bool) error {
	return withJetStream(d, func(js jetstream.JetStream) error {
		stream, err := js.Stream(ctx, d.name)
		if err != nil {
			return err
		}
		config := jetstream.StreamConfig{Name: d.name, Discard: jetstream.DiscardNew}
		if full {
			config.MaxMsgs = int64(stream.CachedInfo().State.Msgs)
		}
		_, err = js.UpdateStream(ctx, config)
		return err
	})
}

func withChannel(d destination, use func(*amqp.Channel) error) error {
	conn, err := amqp.Dial(d.URL)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	return use(ch)
}

func createQueue(_ context.Context, d destination) error {
	arguments := amqp.Table{amqp.QueueTypeArg: d.QueueType}
	if d.QueueType == amqp.QueueTypeQuorum {
		arguments["x-delivery-limit"] = 20 // the default since RabbitMQ 4, which the plugin assumes
	}
	return withChannel(d, func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare(d.name, true, false, false, false, arguments)
		return err
	})
}

// limitQueue sets a size limit on the queue. It must recreate the queue, because queue arguments cannot change.
func limitQueue(ctx context.Context, d destination) error {
	return withChannel(d, func(ch *amqp.Channel) error {
		if _, err := ch.QueueDelete(d.name, false, false, false); err != nil {
			return err
		}
		_, err := ch.QueueDeclare(d.name, true, false, false, false, amqp.Table{
			amqp.QueueTypeArg: d.QueueType, amqp.QueueMaxLenBytesArg: sizeLimit, amqp.QueueOverflowArg: amqp.QueueOverflowRejectPublish,
		})
		if err != nil || d.QueueType != amqp.QueueTypeQuorum {
			return err
		}
		return fillQueue(ctx, ch, d.name) // a quorum queue may accept a whole batch beyond its limit
	})
}

// fillQueue publishes until the queue refuses a message.
func fillQueue(ctx context.Context, ch *amqp.Channel, name string) error {
	if err := ch.Confirm(false); err != nil {
		return err
	}
	for {
		confirm, err := ch.PublishWithDeferredConfirmWithContext(ctx, "", name, false, false, amqp.Publishing{Body: make([]byte, sizeLimit)})
		if err != nil {
			return err
		}
		if accepted, err := confirm.WaitContext(ctx); !accepted {
			return err
		}
	}
}

func createTopic(ctx context.Context, d destination) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(d.Brokers), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: d.name, NumPartitions: -1, ReplicationFactor: -1}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.Topics[0].ErrorCode); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	return awaitTopic(ctx, client, d.name, func(string) bool { return true })
}

const maxBytesConfig = "max.message.bytes"

func limitTopic(ctx context.Context, d destination) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(d.Brokers), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	limit := strconv.Itoa(sizeLimit)
	request := kmsg.NewPtrAlterConfigsRequest()
	request.Resources = []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: d.name,
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: maxBytesConfig, Value: &limit}},
	}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(response.Resources[0].ErrorCode); err != nil {
		return err
	}
	return awaitTopic(ctx, client, d.name, func(maxBytes string) bool { return maxBytes == limit })
}

// awaitTopic waits until the broker knows the topic, with a size limit that satisfies ok. Kafka's
// controller confirms a change before the broker has it.
func awaitTopic(ctx context.Context, client *kgo.Client, name string, ok func(maxBytes string) bool) error {
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Resources = []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{maxBytesConfig},
	}}
	for backoff.Sleep(ctx, 10*time.Millisecond) {
		response, err := request.RequestWith(ctx, client)
		if err != nil {
			return err
		}
		if configs := response.Resources[0].Configs; len(configs) > 0 && ok(*configs[0].Value) {
			return nil
		}
	}
	return ctx.Err()
}
