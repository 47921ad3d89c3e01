// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

// BenchmarkRabbitMQ uses a quorum queue. watermill prefetches 1,024 messages.
func BenchmarkRabbitMQ(b *testing.B) {
	brokerCase{
		transport: "rabbitmq", addressKey: "url", address: daemon.Start(b, rabbitmqbroker.Config{}.Setup).URL, isQueue: true,
		consumed: 30_000, published: 30_000,
		client: "amqp091-go", clientConsume: amqpConsume, clientPublish: amqpPublish,
	}.run(b)
}

func amqpChannel(s *sample, address string) *amqp.Channel {
	conn, err := amqp.Dial(address)
	s.check(err)
	s.Cleanup(func() { conn.Close() })
	channel, err := conn.Channel()
	s.check(err)
	return channel
}

// amqpConsume prefetches as many messages as the host's largest window holds.
func amqpConsume(s *sample, address, queue string) {
	channel, m := amqpChannel(s, address), s.meter(payloadSize)
	s.check(channel.Qos(1024, 0, false))
	deliveries, err := channel.ConsumeWithContext(s.ctx, queue, "", false, false, false, false, nil)
	s.check(err)
	for range s.n {
		d := <-deliveries
		s.check(d.Ack(false)) // fails if the channel was closed
		m.add(d.Body)
	}
	m.report()
}

func amqpPublish(s *sample, address, queue string) {
	channel, m := amqpChannel(s, address), s.meter(payloadSize)
	s.check(channel.Confirm(false))
	var pending [inFlight]*amqp.DeferredConfirmation
	for i := range s.n + inFlight {
		slot := &pending[i%inFlight]
		if *slot != nil {
			if acked, err := (*slot).WaitContext(s.ctx); !acked {
				s.Fatalf("a publish was not confirmed: %v", err)
			}
			m.add(payload)
		}
		*slot = nil
		if i < s.n {
			var err error
			*slot, err = channel.PublishWithDeferredConfirm("", queue, true, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: nextPayload()})
			s.check(err)
		}
	}
	m.report()
}
