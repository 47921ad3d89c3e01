// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"errors"
	"testing"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

const (
	keyHeader = "partition-key"
	idHeader  = "message-id"
)

// orderedBroker is a single node, set up as docs/guides/key-order.md says.
type orderedBroker interface {
	startNode(*testing.T) (url string)
	layout() layout
	// orderedOptions returns the options of a subscription.
	orderedOptions(topic string) object
	// dialOrdered returns a client that closes with the test.
	dialOrdered(t *testing.T, url string) orderedClient
}

// layout describes how two replicas share a topic.
type layout struct {
	shards     int // the number of parts that a topic is split into; each part goes to one replica
	secondRole role
	keysMove   bool // a key goes to whichever replica polls first, until that replica has acked its messages
}

// orderedClient publishes and reads with the broker's native client, without longshore.
type orderedClient interface {
	create(ctx context.Context, topic string) error
	// publish waits for the confirmation.
	publish(ctx context.Context, topic string, u update) error
	// read calls found once for each message, in the broker's order, until the test ends.
	read(ctx context.Context, topic string, found func(id string, payload []byte)) error
}

func (kafkaBroker) startNode(t *testing.T) string {
	return daemon.Start(t, kafkabroker.Config{}.Setup).URL
}

func (kafkaBroker) layout() layout                     { return layout{shards: kafkaShards, secondRole: consumerRole} }
func (kafkaBroker) orderedOptions(topic string) object { return object{"group": topic} }

func (kafkaBroker) dialOrdered(t *testing.T, url string) orderedClient {
	client, err := dialKafka([]string{url}, kgo.ProducerLinger(0))
	check(t, err)
	t.Cleanup(client.Close)
	return kafkaClient{client}
}

const kafkaShards = 3

type kafkaClient struct{ *kgo.Client }

func (c kafkaClient) create(ctx context.Context, topic string) error {
	admin := kadm.NewClient(c.Client)
	if _, err := admin.CreateTopic(ctx, kafkaShards, 1, nil, topic); err != nil {
		return err
	}
	// Wait until the topic is usable. Kafka confirms its creation before that.
	return persist(ctx, func() error {
		offsets, err := admin.ListEndOffsets(ctx, topic)
		return errors.Join(err, offsets.Error())
	})
}

func (c kafkaClient) publish(ctx context.Context, topic string, u update) error {
	return c.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: int32(u.slot % kafkaShards), Key: []byte(u.Key), Value: u.encode()}).FirstErr()
}

func (c kafkaClient) read(ctx context.Context, topic string, found func(string, []byte)) error {
	c.AddConsumeTopics(topic)
	for ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			var id string
			for _, h := range r.Headers {
				if h.Key == idHeader {
					id = string(h.Value)
				}
			}
			found(id, r.Value)
		})
	}
	return ctx.Err()
}

func (natsBroker) startNode(t *testing.T) string {
	return daemon.Start(t, natsbroker.Config{}.Setup).URL
}

func (natsBroker) layout() layout                     { return layout{shards: 1, secondRole: relayRole} }
func (natsBroker) orderedOptions(topic string) object { return object{"group": topic} }

func (natsBroker) dialOrdered(t *testing.T, url string) orderedClient {
	js, err := dialNATS(url)
	check(t, err)
	t.Cleanup(js.Conn().Close)
	return natsClient{js}
}

type natsClient struct{ jetstream.JetStream }

// create makes a stream with a very short duplicate window, because deduplication would hide a late publish.
func (c natsClient) create(ctx context.Context, topic string) error {
	_, err := c.CreateStream(ctx, jetstream.StreamConfig{Name: topic, Duplicates: roundInterval})
	return err
}

func (c natsClient) publish(ctx context.Context, topic string, u update) error {
	_, err := c.PublishMsg(ctx, &nats.Msg{Subject: topic, Header: nats.Header{keyHeader: {u.Key}}, Data: u.encode()})
	return err
}

func (c natsClient) read(ctx context.Context, topic string, found func(string, []byte)) error {
	reader, err := c.OrderedConsumer(ctx, topic, jetstream.OrderedConsumerConfig{})
	if err != nil {
		return err
	}
	reading, err := reader.Consume(func(m jetstream.Msg) { found(m.Headers().Get(idHeader), m.Data()) })
	if err != nil {
		return err
	}
	defer reading.Stop()
	<-ctx.Done()
	return ctx.Err()
}

func (rabbitBroker) startNode(t *testing.T) string {
	return daemon.Start(t, rabbitmqbroker.Config{}.Setup).URL
}

func (rabbitBroker) layout() layout               { return layout{shards: 1, secondRole: consumerRole} }
func (rabbitBroker) orderedOptions(string) object { return object{} }

func (rabbitBroker) dialOrdered(t *testing.T, url string) orderedClient {
	c, err := dialRabbit(t.Context(), url)
	check(t, err)
	return rabbitClient{c}
}

type rabbitClient struct{ channel rabbitChannel }

func (c rabbitClient) create(_ context.Context, queue string) error {
	_, err := c.channel.QueueDeclare(queue, true, false, false, false, amqp.Table{"x-queue-type": "quorum", "x-single-active-consumer": true})
	return err
}

func (c rabbitClient) publish(ctx context.Context, queue string, u update) error {
	return c.channel.publish(ctx, "", queue, amqp.Publishing{MessageId: u.name(), Headers: amqp.Table{keyHeader: u.Key}, Body: u.encode()})
}

func (c rabbitClient) read(_ context.Context, queue string, found func(string, []byte)) error {
	return c.channel.consume(queue, func(d amqp.Delivery) error {
		found(d.MessageId, d.Body)
		return nil
	})
}

func (pulsarBroker) startNode(t *testing.T) string {
	return pulsarNode(pulsarbroker.Start(t, pulsarbroker.Config{Lines: pulsarDefaults})).URL
}

func (pulsarBroker) layout() layout {
	return layout{shards: pulsarPartitions, secondRole: consumerRole}
}

func (pulsarBroker) orderedOptions(topic string) object {
	return object{"subscription": topic, "type": "failover"}
}

func (pulsarBroker) dialOrdered(t *testing.T, url string) orderedClient {
	// This client is never cut off, so it keeps the default timeouts.
	client, err := pulsar.NewClient(pulsarOptions(url))
	check(t, err)
	t.Cleanup(client.Close)
	return pulsarClient{client, url, map[string]pulsar.Producer{}}
}

type pulsarClient struct {
	pulsar.Client
	url       string
	producers map[string]pulsar.Producer // by topic
}

func (c pulsarClient) create(ctx context.Context, topic string) (err error) {
	if err := createPulsar(ctx, c.url, topic, topic); err != nil {
		return err
	}
	c.producers[topic], err = c.CreateProducer(pulsarProducerOptions(topic))
	return err
}

func (c pulsarClient) publish(ctx context.Context, topic string, u update) error {
	_, err := c.producers[topic].Send(ctx, &pulsar.ProducerMessage{Key: u.Key, Payload: u.encode()})
	return err
}

func (c pulsarClient) read(ctx context.Context, topic string, found func(string, []byte)) error {
	return consumePulsar(ctx, c.Client, topic, topic, pulsar.Exclusive, func(m pulsar.ConsumerMessage) {
		found(m.Properties()[idHeader], m.Payload())
	})
}
