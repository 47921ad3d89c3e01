// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"crypto/rand"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
)

// BenchmarkKafka uses one partition.
func BenchmarkKafka(b *testing.B) {
	brokerCase{
		transport: "kafka", addressKey: "brokers", address: daemon.Start(b, kafkabroker.Config{Load: true}.Setup).URL,
		consumed: 500_000, published: 200_000,
		client: "franz-go", clientConsume: franzConsume, clientPublish: franzPublish,
	}.run(b)
}

func franzClient(s *sample, address string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(address), kgo.DisableClientMetrics())...)
	s.check(err)
	s.Cleanup(client.Close)
	return client
}

// franzConsume consumes with plain franz-go. Its automatic commits cover only the records of earlier polls.
func franzConsume(s *sample, address, topic string) {
	client := franzClient(s, address, kgo.ConsumerGroup(rand.Text()), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	m := s.meter(payloadSize)
	for int(m.count.Load()) < s.n {
		fetches := client.PollFetches(s.ctx)
		s.check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { m.add(r.Value) })
	}
	m.report()
}

// franzPublish publishes with plain franz-go. It disables linger, which only adds delay with so few messages in flight.
func franzPublish(s *sample, address, topic string) {
	client, m := franzClient(s, address, kgo.MaxBufferedRecords(inFlight), kgo.ProducerLinger(0)), s.meter(payloadSize)
	confirmed := func(r *kgo.Record, err error) {
		if err != nil {
			s.abort(err)
			return
		}
		m.add(r.Value)
	}
	for range s.n {
		client.Produce(s.ctx, &kgo.Record{Topic: topic, Value: nextPayload()}, confirmed)
	}
	m.report()
}
