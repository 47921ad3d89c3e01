// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"crypto/rand"

	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	"github.com/ThreeDotsLabs/watermill-nats/v2/pkg/nats"
	"github.com/ThreeDotsLabs/watermill/message"
	natsgo "github.com/nats-io/nats.go"
	"github.com/rabbitmq/amqp091-go"
)

// brokers configures each Pub/Sub with longshore's guarantees: confirmed publishes, and a
// durable group whose messages are acked after the handler.
var brokers = map[string]struct {
	subscriber func(url string) (message.Subscriber, error)
	publisher  func(url string) (message.Publisher, error)
}{
	"kafka":    {kafkaSubscriber, kafkaPublisher},
	"nats":     {natsSubscriber, natsPublisher},
	"rabbitmq": {rabbitMQSubscriber, rabbitMQPublisher},
}

func kafkaSubscriber(url string) (message.Subscriber, error) {
	return kafkaSubscriberWith(url, kafka.DefaultSaramaSubscriberConfig())
}

func kafkaSubscriberWith(url string, c *sarama.Config) (message.Subscriber, error) {
	c.Version, c.Consumer.Offsets.Initial, c.Consumer.IsolationLevel = sarama.V3_6_0_0, sarama.OffsetOldest, sarama.ReadCommitted
	return kafka.NewSubscriber(kafka.SubscriberConfig{
		Brokers: []string{url}, Unmarshaler: kafka.DefaultMarshaler{}, OverwriteSaramaConfig: c, ConsumerGroup: rand.Text(),
	}, logger)
}

func kafkaPublisher(url string) (message.Publisher, error) {
	return kafkaPublisherWith(url, kafka.DefaultMarshaler{})
}

func kafkaPublisherWith(url string, marshaler kafka.Marshaler) (message.Publisher, error) {
	c := kafka.DefaultSaramaSyncPublisherConfig()
	c.Version, c.Net.MaxOpenRequests = sarama.V3_6_0_0, 1 // sarama's idempotent producer allows only one
	c.Producer.Idempotent, c.Producer.RequiredAcks, c.Producer.Compression = true, sarama.WaitForAll, sarama.CompressionSnappy
	return kafka.NewPublisher(kafka.PublisherConfig{Brokers: []string{url}, Marshaler: marshaler, OverwriteSaramaConfig: c}, logger)
}

func natsSubscriber(url string) (message.Subscriber, error) {
	return nats.NewSubscriber(nats.SubscriberConfig{URL: url, JetStream: nats.JetStreamConfig{
		DurablePrefix: rand.Text(), AckAsync: true,
		SubscribeOptions: []natsgo.SubOpt{natsgo.DeliverAll(), natsgo.AckExplicit(), natsgo.ManualAck()},
	}}, logger)
}

func natsPublisher(url string) (message.Publisher, error) {
	return nats.NewPublisher(nats.PublisherConfig{URL: url}, logger)
}

func rabbitMQConfig(url string) amqp.Config {
	c := amqp.NewDurableQueueConfig(url)
	c.TopologyBuilder, c.Consume.Qos.PrefetchCount = existingQueue{}, window
	c.Publish.ConfirmDelivery, c.Publish.ChannelPoolSize = true, publishers
	return c
}

func rabbitMQSubscriber(url string) (message.Subscriber, error) {
	return amqp.NewSubscriber(rabbitMQConfig(url), logger)
}

func rabbitMQPublisher(url string) (message.Publisher, error) {
	return amqp.NewPublisher(rabbitMQConfig(url), logger)
}

// existingQueue declares nothing, so that watermill uses the quorum queue as it is.
type existingQueue struct{ *amqp.DefaultTopologyBuilder }

func (existingQueue) BuildTopology(*amqp091.Channel, amqp.BuildTopologyParams, amqp.Config, watermill.LoggerAdapter) error {
	return nil
}
