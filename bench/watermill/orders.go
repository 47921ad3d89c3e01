// SPDX-License-Identifier: Apache-2.0

//go:build unix

package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"time"

	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill-amqp/v3/pkg/amqp"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
	"github.com/ThreeDotsLabs/watermill-nats/v2/pkg/nats"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/message/router/middleware"
	natsgo "github.com/nats-io/nats.go"
	"github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/bench/workload"
)

// orders is watermill's side of the realistic benchmark. Each broker gets the fastest way to retry
// that survives a crash. The Retry middleware occupies a worker while it waits, so it is used
// only to keep order.
type orders struct {
	url, topic string
	keepOrder  bool
	handler    *workload.Handler
	router     *message.Router
	subscribed func() // if not nil, runs once the router has subscribed
}

func runOrders(broker, url, topic string, handler *workload.Handler, keepOrder, ordinary bool, tables sqlTables) {
	router, err := message.NewRouter(message.RouterConfig{}, errorLogger)
	check(err)
	o := &orders{url: url, topic: topic, keepOrder: keepOrder, handler: handler, router: router}
	switch {
	case ordinary:
		o.withDefaults(broker, tables)
	case broker == "kafka":
		o.onKafka()
	case broker == "nats":
		o.onNATS()
	case broker == "rabbitmq":
		o.onRabbitMQ()
	case broker == "postgres":
		o.onPostgres(tables)
	default:
		log.Fatalf("unknown broker %q", broker)
	}
	go func() {
		<-router.Running()
		if o.subscribed != nil {
			o.subscribed()
		}
		o.handler.Ready()
	}()
	check(router.Run(context.Background()))
}

func (o *orders) handle(m *message.Message) error { return decode(m, o.handler.Handle) }

func decode(m *message.Message, handle func(*workload.Order) error) error {
	var order workload.Order
	if err := json.Unmarshal(m.Payload, &order); err != nil {
		return err
	}
	return handle(&order)
}

// partitionBuffer is how many messages sarama may queue for each partition. It holds a whole fetch.
//
// sarama's first fetch covers only the partitions that have started within 100 ms, and it sends the
// next one only when it has queued all those messages. With the default of 256, the other
// partitions' workers would be idle for most of the run, and the rate would depend on that race.
const partitionBuffer = 4096

// onKafka consumes with one worker per partition. Unless order is kept, failed messages go to a
// retry topic, whose own workers wait until each message is due.
func (o *orders) onKafka() {
	c := kafka.DefaultSaramaSubscriberConfig()
	c.ChannelBufferSize = partitionBuffer
	s, err := kafkaSubscriberWith(o.url, c)
	check(err)
	h := o.router.AddConsumerHandler("orders", o.topic, s, o.handle)
	if o.keepOrder {
		h.AddMiddleware(retryInPlace.Middleware)
		return
	}
	retryTopic := o.createRetryTopic()
	p, err := kafkaPublisher(o.url)
	check(err)
	moveFailures(h, p, retryTopic)
	s, err = kafkaSubscriber(o.url)
	check(err)
	o.router.AddConsumerHandler("retries", retryTopic, s, func(m *message.Message) error {
		failed, _ := kafka.MessageTimestampFromCtx(m.Context())
		time.Sleep(time.Until(failed.Add(meanDelay)))
		return o.handle(m)
	})
}

// createRetryTopic returns once every partition has a leader. Kafka confirms a new topic before
// that, and workers would then wait in the publisher's backoff.
func (o *orders) createRetryTopic() string {
	topic := rand.Text()
	client, err := sarama.NewClient([]string{o.url}, nil)
	check(err)
	admin, err := sarama.NewClusterAdminFromClient(client)
	check(err)
	check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: workload.Workers, ReplicationFactor: 1}, false))
	deadline := time.Now().Add(time.Minute)
	for partition := int32(0); partition < workload.Workers; {
		_, err := client.GetOffset(topic, partition, sarama.OffsetNewest)
		switch {
		case err == nil:
			partition++
		case time.Now().After(deadline):
			log.Fatalf("partition %d of the retry topic has no leader: %v", partition, err)
		default:
			time.Sleep(10 * time.Millisecond)
		}
	}
	check(admin.Close())
	return topic
}

// onNATS lets the server delay retries, which count against MaxAckPending. That limit is raised only
// once all workers have subscribed. Otherwise the server pushes a full window of the backlog to the
// first worker, and the other workers sit idle for seconds.
func (o *orders) onNATS() {
	group := rand.Text()
	s, err := nats.NewSubscriber(nats.SubscriberConfig{
		URL: o.url, QueueGroupPrefix: group, SubscribersCount: workload.Workers, NakDelay: jitteredDelay{},
		JetStream: nats.JetStreamConfig{DurablePrefix: group, AckAsync: true, SubscribeOptions: []natsgo.SubOpt{
			natsgo.DeliverAll(), natsgo.AckExplicit(), natsgo.ManualAck(), natsgo.MaxAckPending(1),
		}},
	}, logger)
	check(err)
	o.router.AddConsumerHandler("orders", o.topic, s, o.handle)
	o.subscribed = func() { o.setMaxAckPending(group, 4*window) }
}

func (o *orders) setMaxAckPending(consumer string, n int) {
	conn, err := natsgo.Connect(o.url)
	check(err)
	defer conn.Close()
	js, err := conn.JetStream()
	check(err)
	stream, err := js.StreamNameBySubject(o.topic)
	check(err)
	info, err := js.ConsumerInfo(stream, consumer)
	check(err)
	info.Config.MaxAckPending = n
	_, err = js.UpdateConsumer(stream, &info.Config)
	check(err)
}

// onRabbitMQ runs one consumer per worker. Failed messages go to a retry queue, which sends them back
// when their TTL expires.
func (o *orders) onRabbitMQ() {
	retryQueue := o.topic + "-retry"
	conn, err := amqp091.Dial(o.url)
	check(err)
	channel, err := conn.Channel()
	check(err)
	_, err = channel.QueueDeclare(retryQueue, true, false, false, false, amqp091.Table{
		"x-queue-type": "quorum", "x-message-ttl": meanDelay.Milliseconds(), "x-overflow": "reject-publish",
		"x-dead-letter-strategy": "at-least-once", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": o.topic,
	})
	check(err)
	check(conn.Close())
	c := rabbitMQConfig(o.url)
	c.Marshaler = withoutDeaths{}
	c.Consume.Qos.PrefetchCount = 128 // for each worker; faster than sharing longshore's window among them
	c.Publish.ChannelPoolSize = workload.Workers
	s, err := amqp.NewSubscriber(c, logger)
	check(err)
	p, err := amqp.NewPublisher(c, logger)
	check(err)
	for i := range workload.Workers {
		moveFailures(o.router.AddConsumerHandler(fmt.Sprint("orders-", i), o.topic, s, o.handle), p, retryQueue)
	}
}

// withoutDeaths removes the headers that RabbitMQ adds to an expired message, because watermill
// refuses values other than strings.
type withoutDeaths struct{ amqp.DefaultMarshaler }

func (w withoutDeaths) Unmarshal(d amqp091.Delivery) (*message.Message, error) {
	maps.DeleteFunc(d.Headers, func(_ string, v any) bool { _, ok := v.(string); return !ok })
	return w.DefaultMarshaler.Unmarshal(d)
}

func moveFailures(h *message.Handler, p message.Publisher, topic string) {
	move, err := middleware.PoisonQueue(p, topic)
	check(err)
	h.AddMiddleware(move)
}
