// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/moto"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

const (
	memoryBudget  = 256 << 20
	goMemoryLimit = "120MiB"
	largePayload  = 1_000_000              // just within the default limits of Kafka and NATS
	largeBacklog  = 600                    // messages in all topics together
	slowWork      = 500 * time.Millisecond // slow enough for the prefetch windows to fill
)

// BenchmarkMemory measures the peak anonymous memory of a service that starts with a backlog, from
// startup to shutdown. The service has the defaults of package service, a SQLite journal, and 16
// workers for each subscription. It runs without a limit, with only GOMEMLIMIT=120MiB, and with only a
// budget of 256 MiB. Run it outside a container with a memory limit, which would set a budget too.
//
// Payloads are random bytes. The rate covers the whole backlog, without a warm-up.
func BenchmarkMemory(b *testing.B) {
	twenty := memoryCase{busy: 20, size: largePayload, work: slowWork}
	b.Run("broker=PostgreSQL", func(b *testing.B) {
		pg := newPGServer(b)
		broker := func(s *sample, topics []string) memoryEndpoint {
			return brokerAt("postgres", "url", pg.reset(s))(s, topics)
		}
		compare(b, "postgres-twenty", largeBacklog, twenty.variants(broker)...)
		compareOnce(b, "postgres-ten-times", 10*largeBacklog, twenty.variants(broker)...)
		fifty := memoryCase{busy: 50, size: 100_000, work: slowWork}
		compare(b, "postgres-fifty", 5000, fifty.variants(broker)...)
		oneBusy := memoryCase{busy: 1, idle: 49, size: 100_000, work: workload.Work}
		compare(b, "postgres-one-busy", 10_000, oneBusy.variants(broker)...)
	})
	b.Run("broker=MQTT", func(b *testing.B) {
		broker := brokerAt("mqtt", "url", mosquitto.Start(b, mosquitto.Config{Quiet: true}).URL())
		waiting := memoryCase{busy: 1, size: 500_000, work: 100 * time.Millisecond}
		compare(b, "mqtt-waiting", largeBacklog, waiting.variants(broker)...)
		compareOnce(b, "mqtt-twenty", largeBacklog, twenty.variants(broker)...)
	})
	b.Run("broker=File", func(b *testing.B) {
		retries := memoryCase{busy: 10, size: largePayload, work: slowWork, retryAfter: 15 * time.Second}
		compare(b, "file-retries", 200, retries.variants(streamFile)...)
		compareOnce(b, "file-twenty", largeBacklog, twenty.variants(streamFile)...)
	})
	b.Run("broker=NATS", func(b *testing.B) {
		broker := brokerAt("nats", "url", daemon.Start(b, natsbroker.Config{}.Setup).URL)
		compareOnce(b, "nats-twenty", largeBacklog, twenty.variants(broker)...)
	})
	if isSmokeRun() {
		b.Log("Kafka, RabbitMQ, Pulsar and SQS start slowly, so they need a scale of at least 0.1")
		return
	}
	b.Run("broker=Kafka", func(b *testing.B) {
		broker := brokerAt("kafka", "brokers", daemon.Start(b, kafkabroker.Config{Load: true}.Setup).URL)
		compareOnce(b, "kafka-twenty", largeBacklog, twenty.variants(broker)...)
	})
	b.Run("broker=RabbitMQ", func(b *testing.B) {
		broker := brokerAt("rabbitmq", "url", daemon.Start(b, rabbitmqbroker.Config{}.Setup).URL)
		compareOnce(b, "rabbitmq-twenty", largeBacklog, twenty.variants(broker)...)
	})
	b.Run("broker=Pulsar", func(b *testing.B) {
		broker := brokerAt("pulsar", "url", startPulsar(b).URL())
		compareOnce(b, "pulsar-twenty", largeBacklog, twenty.variants(broker)...)
	})
	b.Run("broker=SQS", func(b *testing.B) {
		encoded := twenty
		encoded.size = largePayload * 3 / 4 // the limit applies after base64 encoding
		compareOnce(b, "sqs-twenty", largeBacklog, encoded.variants(sqsAt(daemon.Start(b, moto.Setup).URL))...)
	})
}

// isSmokeRun reports whether -scale is so low that the run only checks that the benchmarks work.
func isSmokeRun() bool { return *scale < 0.1 }

// A memoryBroker creates topics that keep their messages until the service starts.
type memoryBroker func(s *sample, topics []string) memoryEndpoint

type memoryEndpoint struct {
	transport           string
	publisher, consumer map[string]any // endpoint settings
	options             map[string]any // subscription options
}

func brokerAt(transport, addressKey, url string) memoryBroker {
	return func(s *sample, topics []string) memoryEndpoint {
		settings, options := realisticCase{transport: transport, addressKey: addressKey}.subscription(url, topics[0])
		s.createSubscriptions(transport, settings, options, topics...)
		return memoryEndpoint{transport, map[string]any{addressKey: url}, settings, options}
	}
}

func streamFile(s *sample, _ []string) memoryEndpoint {
	settings := map[string]any{"path": filepath.Join(s.TempDir(), "orders.ss"), "fsync": "none"}
	return memoryEndpoint{"file", settings, settings, map[string]any{"group": "orders"}}
}

func sqsAt(url string) memoryBroker {
	return func(s *sample, queues []string) memoryEndpoint {
		for _, queue := range queues {
			_, err := moto.CreateQueue(s.ctx, url, queue, nil)
			s.check(err)
		}
		return memoryEndpoint{"sqs", moto.Settings(url), moto.Settings(url), map[string]any{}}
	}
}

type memoryCase struct {
	busy, idle int           // subscriptions with and without a backlog
	size       int           // payload size in bytes
	work       time.Duration // duration of a handler call
	// If retryAfter is set, a first process fails every message and stores its retry. Its metrics
	// have the prefix "store-". A second process starts when all of the retries are due.
	retryAfter time.Duration
}

func (c memoryCase) variants(broker memoryBroker) []variant {
	budget := variant{"tuned-budget", func(s *sample) {
		backlogs := c.fill(s, broker)
		backlogs.Budget = memoryBudget
		c.consume(s, backlogs)
	}}
	if isSmokeRun() {
		return []variant{budget}
	}
	return []variant{
		{"default", func(s *sample) { c.consume(s, c.fill(s, broker)) }},
		{"tuned-gomemlimit", func(s *sample) {
			backlogs := c.fill(s, broker)
			s.Setenv("GOMEMLIMIT", goMemoryLimit)
			c.consume(s, backlogs)
		}},
		budget,
	}
}

// fill spreads s.n messages over the busy topics, and returns the service that consumes them.
func (c memoryCase) fill(s *sample, broker memoryBroker) workload.Backlogs {
	busy := max(shortened(c.busy), 1)
	topics := make([]string, busy+shortened(c.idle))
	for i := range topics {
		topics[i] = rand.Text()
	}
	e := broker(s, topics)
	plugin := s.plugin(e.transport)
	producer := s.service(plugin, e.publisher)
	var publishers []*host.Publisher[[]byte]
	for _, topic := range topics[:busy] {
		publishers = append(publishers, host.To[[]byte](producer.host, producer.endpoint.To(topic)))
	}
	producer.start()
	s.check(publishAll(s.ctx, s.n, func(i int) (*host.Pending, error) {
		numbered := make([]byte, c.size)
		rand.Read(numbered)
		binary.BigEndian.PutUint64(numbered, uint64(i))
		return publishers[i%busy].PublishAsync(s.ctx, numbered)
	}, func([]byte) {}))
	return workload.Backlogs{
		Transport: e.transport, Plugin: plugin.Path, Settings: e.consumer, Options: e.options, Topics: topics,
		Journal: filepath.Join(s.TempDir(), "orders.db"), LocalRetries: c.retryAfter > 0,
		Messages: s.n, Size: c.size, Work: shortened(c.work),
	}
}

func (c memoryCase) consume(s *sample, backlogs workload.Backlogs) {
	if c.retryAfter > 0 {
		failing := backlogs
		failing.RetryAfter = shortened(c.retryAfter)
		s.runBacklogs("store-", failing)
		time.Sleep(failing.RetryAfter)
	}
	s.runBacklogs("", backlogs)
}

// runBacklogs runs the service until it exits. It adds prefix to the name of each reported metric.
func (s *sample) runBacklogs(prefix string, backlogs workload.Backlogs) {
	p := s.startConsumer(programtest.Path(s, "./bench/backlogs"), s.asJSON(backlogs))
	report := s.watchMemory(prefix, p.pid)
	defer report()
	var rate float64
	_, err := fmt.Sscan(p.await(workload.Done), &rate)
	s.check(err)
	s.ReportMetric(rate, prefix+"msg/s")
}
