// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"crypto/rand"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
)

func BenchmarkNATS(b *testing.B) {
	brokerCase{
		transport: "nats", addressKey: "url", address: daemon.Start(b, natsbroker.Config{}.Setup).URL,
		consumed: 100_000, published: 100_000,
		client: "nats.go", clientConsume: natsConsume, clientPublish: natsPublish,
	}.run(b)
}

func natsClient(s *sample, address string) jetstream.JetStream {
	conn, err := nats.Connect(address)
	s.check(err)
	s.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	s.check(err)
	return js
}

func natsConsume(s *sample, address, subject string) {
	js := natsClient(s, address)
	stream, err := js.StreamNameBySubject(s.ctx, subject)
	s.check(err)
	consumer, err := js.CreateConsumer(s.ctx, stream, jetstream.ConsumerConfig{Durable: rand.Text(), FilterSubject: subject})
	s.check(err)
	m := s.meter(payloadSize)
	consuming, err := consumer.Consume(func(msg jetstream.Msg) {
		m.add(msg.Data())
		if err := msg.Ack(); err != nil {
			s.abort(err)
		}
	})
	s.check(err)
	defer consuming.Stop()
	m.report()
}

func natsPublish(s *sample, address, subject string) {
	js, m := natsClient(s, address), s.meter(payloadSize)
	var pending [inFlight]jetstream.PubAckFuture
	for i := range s.n + inFlight {
		slot := &pending[i%inFlight]
		if *slot != nil {
			select {
			case <-(*slot).Ok():
				m.add(payload)
			case err := <-(*slot).Err():
				s.Fatal(err)
			case <-s.ctx.Done():
				s.Fatal(s.ctx.Err())
			}
		}
		*slot = nil
		if i < s.n {
			var err error
			*slot, err = js.PublishAsync(subject, nextPayload())
			s.check(err)
		}
	}
	m.report()
}
