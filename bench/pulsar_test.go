// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/plugins/pulsar/settings"
)

// BenchmarkPulsar compares the plugin with its client library. The broker adds up to 10 ms to a
// lone message unless managedLedgerNewEntriesCheckDelayInMillis is 0.
func BenchmarkPulsar(b *testing.B) {
	const backlog = 20_000
	broker := startPulsar(b)
	c := pulsarCase{url: broker.URL(), backlog: "persistent://public/default/backlog"}
	broker.CreateTopic(c.backlog)
	broker.CreateSubscription(c.backlog, "keep") // retains the backlog for every sample
	fill := newSample(b, backlog)
	fill.runPeer(peer{Transport: "pulsar", Settings: c.settings(), Name: c.backlog, Publish: fill.n})

	compare(b, "consume", backlog,
		variant{"default", func(s *sample) { c.service(s).consume(c.backlog, fromEarliest()).report() }},
		variant{"pulsar-client-go", c.libraryConsume})
	compare(b, "slow-handler", backlog, variant{"default", func(s *sample) { c.service(s).consumeSlowly(c.backlog, fromEarliest())() }})
	compare(b, "publish", 20_000, variant{"default", c.publish}, variant{"pulsar-client-go", c.libraryPublish})
	c.batching = true // both variants batch, so the row's name says "tuned"
	compare(b, "publish-tuned-batching", 60_000, variant{"default", c.publish}, variant{"pulsar-client-go", c.libraryPublish})
}

func startPulsar(b *testing.B) *pulsarbroker.Broker {
	// With the standalone default caches of a few MiB, the bookie's disk reads would dominate the result.
	return pulsarbroker.Start(b, pulsarbroker.Config{Load: true, Lines: []string{
		"dbStorage_writeCacheMaxSizeMb=256", "dbStorage_readAheadCacheMaxSizeMb=128",
	}})
}

type pulsarCase struct {
	url, backlog string
	batching     bool
}

func fromEarliest() host.SubscriptionOption {
	return host.Options(settings.SubscribeOptions{Subscription: rand.Text(), InitialPosition: settings.PositionEarliest})
}

func (c pulsarCase) settings() settings.Settings {
	return settings.Settings{URL: settings.URL(c.url), Batching: c.batching}
}

func (c pulsarCase) service(s *sample) *service { return s.service(s.plugin("pulsar"), c.settings()) }

func (c pulsarCase) publish(s *sample) { c.service(s).publish(rand.Text()) }

func (c pulsarCase) library(s *sample) pulsar.Client {
	client, err := pulsar.NewClient(pulsar.ClientOptions{URL: c.url, Logger: log.DefaultNopLogger()})
	s.check(err)
	s.Cleanup(client.Close)
	return client
}

// libraryConsume consumes with the plain client. Like the plugin, it sends acks in batches that the broker confirms.
func (c pulsarCase) libraryConsume(s *sample) {
	consumer, err := c.library(s).Subscribe(pulsar.ConsumerOptions{
		Topic: c.backlog, SubscriptionName: rand.Text(), Type: pulsar.Shared,
		SubscriptionInitialPosition: pulsar.SubscriptionPositionEarliest,
		AckWithResponse:             true, EnableBatchIndexAcknowledgment: true,
	})
	s.check(err)
	m, ids := s.meter(payloadSize), make(chan pulsar.MessageID, s.n)
	go func() {
		defer close(ids)
		for range s.n {
			msg, err := consumer.Receive(s.ctx)
			if err != nil {
				s.abort(err)
				return
			}
			m.add(msg.Payload())
			ids <- msg.ID()
		}
	}()
	for id := range ids {
		list := []pulsar.MessageID{id}
		for range len(ids) {
			list = append(list, <-ids)
		}
		s.check(consumer.AckIDList(list))
	}
	m.report()
}

// libraryPublish publishes with the plain client, using the host's in-flight limit and the plugin's batch limits.
func (c pulsarCase) libraryPublish(s *sample) {
	producer, err := c.library(s).CreateProducer(pulsar.ProducerOptions{
		Topic: rand.Text(), MaxPendingMessages: inFlight,
		DisableBatching: !c.batching, BatchingMaxPublishDelay: time.Millisecond, BatchingMaxMessages: 1000,
	})
	s.check(err)
	m := s.meter(payloadSize)
	for range s.n {
		producer.SendAsync(s.ctx, &pulsar.ProducerMessage{Payload: nextPayload()}, func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
			if err != nil {
				s.abort(err)
				return
			}
			m.add(payload)
		})
	}
	m.report()
}
