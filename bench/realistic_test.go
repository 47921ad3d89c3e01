// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/longshore-go/longshore/bench/workload"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

const (
	realisticBacklog = 100_000
	rareFailures     = 0.005
	pacedMessages    = 3000
	cpuBoundWorkers  = 1024                  // so many that the CPU limits the rate, and not the handler's sleep
	brokerDelay      = 10 * time.Millisecond // the added round-trip time
)

// BenchmarkRealistic runs package workload on each broker.
//
// Rate, CPU and memory come from a backlog of 100,000 messages. The rate counts successes, without
// the first and last fifth. Memory is the sum of the peak resident sizes. In key order, watermill
// is measured on the first tenth of the backlog at 5% failures, and on the first half at 0.5%. The
// wait counts only messages that neither fail nor follow a retry of their own key.
//
// longshore runs as package service, logs each failure and retries after the default 850 to 1,000
// ms. Its retries wait in the journal, or are delayed nacks on NATS and Pulsar. watermill uses the
// same range, or its mean in retry topics and queues, and has no attempt limit.
//
// Kafka has 64 partitions. There, watermill retries through PoisonQueue and a retry topic with 64
// more workers, or in key order with the Retry middleware. sarama's fetch size is the default, and
// its buffer holds a whole fetch, so that all partitions start together. On NATS watermill uses
// NakDelay. On RabbitMQ's quorum queue, it uses PoisonQueue and a queue that returns messages after
// a TTL. MQTT has a persistent session, and no queue limit in Mosquitto.
//
// watermill has no Pub/Sub for Pulsar, so longshore is compared with command pulsarclient there.
// Both read a shared subscription of a topic without partitions or batches, retry with delayed
// nacks, and log each failure. The broker is as in BenchmarkPulsar.
//
// The variant tuned-budget gives longshore a memory budget of 256 MiB.
//
// realisticOnPostgres describes the setup on PostgreSQL.
//
// The ceiling is the rate of 64 goroutines that only sleep. No consumer can reach it: failures take
// 5% of the calls, and Go rounds an idle process's timers up to a millisecond. The variant goroutines
// is the handler's limit, with which the manual compares: it runs the same handler without a broker.
func BenchmarkRealistic(b *testing.B) {
	compare(b, "no-broker", realisticBacklog/2, variant{"ceiling", onlySleep}, withoutBroker(workload.Workers))
	compare(b, "no-broker-many-workers", realisticBacklog, withoutBroker(cpuBoundWorkers))
	b.Run("broker=Kafka", func(b *testing.B) {
		url := daemon.Start(b, kafkabroker.Config{Load: true, Partitions: workload.Workers}.Setup).URL
		c := realisticCase{transport: "kafka", addressKey: "brokers", url: url, failures: workload.Failures, filled: map[int]string{}}
		c.run(b, "kafka")
		compareOnce(b, "kafka-ten-times", 10*realisticBacklog, variant{"default", c.backlog(c.longshore)})
		c.keepOrder = true
		c.run(b, "kafka-keep-order")
		c.failures = rareFailures
		c.runBacklog(b, "kafka-keep-order-rare-failures")
		c.failures = 0
		c.runBacklog(b, "kafka-keep-order-no-failures")
	})
	b.Run("broker=NATS", func(b *testing.B) {
		url := daemon.Start(b, natsbroker.Config{}.Setup).URL
		c := realisticCase{transport: "nats", addressKey: "url", url: url, failures: workload.Failures, filled: map[int]string{}}
		c.run(b, "nats")
		c.consumerURL = distantURL(b, url, brokerDelay)
		c.run(b, "nats-10ms")
	})
	b.Run("broker=RabbitMQ", func(b *testing.B) {
		realisticCase{transport: "rabbitmq", addressKey: "url", url: daemon.Start(b, rabbitmqbroker.Config{}.Setup).URL, failures: workload.Failures}.run(b, "rabbitmq")
	})
	b.Run("broker=MQTT", func(b *testing.B) {
		broker := mosquitto.Start(b, mosquitto.Config{Quiet: true, Lines: []string{"set_tcp_nodelay true"}})
		realisticCase{transport: "mqtt", addressKey: "url", url: broker.URL(), failures: workload.Failures}.run(b, "mqtt")
	})
	b.Run("broker=Pulsar", func(b *testing.B) {
		c := realisticCase{transport: "pulsar", addressKey: "url", url: startPulsar(b).URL(), failures: workload.Failures, filled: map[int]string{}}
		c.run(b, "pulsar")
	})
	b.Run("broker=PostgreSQL", realisticOnPostgres)
}

type realisticCase struct {
	transport   string
	addressKey  string // the name of the setting for the broker's URL
	url         string
	consumerURL string // empty if the consumers use url too
	keepOrder   bool
	failures    float64       // the share of messages that fail once
	workers     int           // concurrent handler calls, if not the usual 64; watermill follows it only on PostgreSQL
	work        time.Duration // the duration of a handler call, if not the usual 2 ms
	brokerPIDs  []int         // if not nil, backlog also reports the CPU time of these processes
	budget      int64         // longshore's memory budget in bytes; 0 sets none
	// journal returns the URL of an empty PostgreSQL database. If it is nil, longshore uses SQLite.
	journal func(*sample) string
	// filled maps a message count to a topic with that many messages, which samples share. It is nil if
	// reading removes the messages.
	filled map[int]string
}

// A starter starts a program that consumes a topic.
type starter func(s *sample, topic string) *consumerProgram

func (c realisticCase) run(b *testing.B, name string) {
	c.runBacklog(b, name)
	compare(b, name+"-paced", pacedMessages, c.variants(c.paced, c.watermill)...)
}

func (c realisticCase) runBacklog(b *testing.B, name string) {
	variants := c.variants(c.backlog, func(s *sample, topic string) *consumerProgram {
		// Each retry blocks a partition, so the whole backlog would take long, and the partitions with
		// the fewest failures would run empty. watermill is measured on the start of the backlog only.
		switch {
		case c.keepOrder && c.failures == workload.Failures:
			s.n = max(s.n/10, minMessages)
		case c.keepOrder && c.failures == rareFailures:
			s.n = max(s.n/2, minMessages)
		}
		return c.watermill(s, topic)
	})
	if !c.keepOrder {
		limited := c
		limited.budget = memoryBudget
		variants = append(variants, variant{"tuned-budget", c.backlog(limited.longshore)})
	}
	compare(b, name, realisticBacklog, variants...)
}

func (c realisticCase) variants(measure func(starter) func(*sample), watermill starter) []variant {
	variants := []variant{{"default", measure(c.longshore)}}
	switch c.transport {
	case "mqtt": // watermill does not support MQTT
		return variants
	case "pulsar":
		return append(variants, variant{"pulsar-client-go", measure(c.pulsarClient)})
	default:
		return append(variants, variant{"watermill", measure(watermill)})
	}
}

// fill returns a topic with s.n messages.
func (c realisticCase) fill(s *sample) string {
	if topic, ok := c.filled[s.n]; ok {
		return topic
	}
	topic := c.newTopic(s)
	s.runPeer(c.publisher(topic, s.n))
	if c.filled != nil {
		c.filled[s.n] = topic
	}
	return topic
}

// backlog measures the rate, CPU time and memory of a program that starts with a backlog.
func (c realisticCase) backlog(start starter) func(*sample) {
	return func(s *sample) {
		topic := c.fill(s)
		p := start(s, topic)
		from, brokerFrom := p.read(workload.Warm), s.read(c.brokerPIDs)
		to, brokerTo := p.read(workload.Measured), s.read(c.brokerPIDs)
		measured := s.n - 2*(s.n/5)
		s.reportRate(measured, from, to)
		if brokerTo.cpu > 0 {
			s.ReportMetric(float64(brokerTo.cpu-brokerFrom.cpu)/float64(measured), "broker-cpu-ns/msg")
		}
		p.finish(c.keepOrder)
		s.reportMemory(p.pid)
	}
}

// paced measures the latency of messages that do not fail, under a light load.
func (c realisticCase) paced(start starter) func(*sample) {
	return func(s *sample) {
		topic := c.newTopic(s)
		p := start(s, topic)
		p.await(workload.Ready)
		publisher := c.publisher(topic, s.n/5)
		publisher.Later, publisher.Every = s.n-s.n/5, workload.Pace
		resume := s.runPeer(publisher)
		p.await(workload.Warm) // wait, so that the time to join the consumer group is not counted as latency
		resume()
		p.reportWaits(c.keepOrder)
	}
}

// onlySleep measures the upper bound on the rate: workers that do nothing but sleep.
func onlySleep(s *sample) {
	var calls atomic.Int64
	var workers sync.WaitGroup
	start := time.Now()
	for range workload.Workers {
		workers.Go(func() {
			for calls.Add(1) <= int64(s.n) {
				time.Sleep(workload.Work)
			}
		})
	}
	workers.Wait()
	s.ReportMetric(float64(s.n)/time.Since(start).Seconds(), "msg/s")
}

// withoutBroker measures plain goroutines that decode and handle the messages from memory. Any work
// between sleeps slows them down, because Go rounds an idle process's timers up to a millisecond.
func withoutBroker(workers int) variant {
	return variant{"goroutines", func(s *sample) { handleFromMemory(s, workers) }}
}

func handleFromMemory(s *sample, goroutines int) {
	queue := make(chan []byte, s.n) // a failed message is put at the back of this queue without a delay
	for i := range s.n {
		order, _ := workload.Message(i)
		queue <- order
	}
	var left atomic.Int64
	var workers sync.WaitGroup
	left.Store(int64(s.n))
	handler, start := workload.NewHandler(s.n, workload.Failures, io.Discard), time.Now()
	for range goroutines {
		workers.Go(func() {
			for payload := range queue {
				var order workload.Order
				if err := json.Unmarshal(payload, &order); err != nil {
					s.abort(err)
				}
				if handler.Handle(&order) != nil {
					queue <- payload
				} else if left.Add(-1) == 0 {
					close(queue)
				}
			}
		})
	}
	workers.Wait()
	s.check(context.Cause(s.ctx))
	s.ReportMetric(float64(s.n)/time.Since(start).Seconds(), "msg/s")
}

func (c realisticCase) publisher(topic string, n int) peer {
	return peer{Transport: c.transport, Settings: map[string]any{c.addressKey: c.url}, Name: topic, Publish: n, Orders: true}
}

// subscription returns the settings and options with which the broker keeps a topic's messages.
func (c realisticCase) subscription(url, topic string) (settings, options map[string]any) {
	settings, options = map[string]any{c.addressKey: url, "auto_create": true}, map[string]any{}
	switch c.transport {
	case "mqtt":
		settings = map[string]any{c.addressKey: url, "client_id": topic, "clean_start": false, "session_expiry": "1h"}
	case "postgres":
		settings = map[string]any{c.addressKey: url}
		options["group"] = "orders"
	case "kafka", "nats":
		options["group"] = rand.Text()
	case "pulsar": // newTopic creates a subscription that is never read, so Pulsar keeps the messages
		settings = map[string]any{c.addressKey: url}
		options["subscription"], options["initial_position"] = rand.Text(), "earliest"
	}
	return settings, options
}

// newTopic creates a topic and its subscription.
func (c realisticCase) newTopic(s *sample) string {
	topic := rand.Text()
	settings, options := c.subscription(c.url, topic)
	s.createSubscriptions(c.transport, settings, options, topic)
	return topic
}

// createSubscriptions runs a host that subscribes to topics, until it is ready.
func (s *sample) createSubscriptions(transport string, settings, options map[string]any, topics ...string) {
	h := newHost()
	broker := h.Endpoint("broker", s.plugin(transport), settings)
	for _, topic := range topics {
		host.Handle(broker.Subscription(topic, host.Options(options)), func(context.Context, *host.Message[[]byte]) error { return nil })
	}
	ctx, stop := context.WithCancel(s.ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- h.Run(ctx) }()
	s.check(h.WaitReady(ctx))
	stop()
	s.check(<-done)
}

func (c realisticCase) longshore(s *sample, topic string) *consumerProgram {
	settings, options := c.subscription(c.consumerAddress(), topic)
	journal := "orders.db"
	if c.journal != nil {
		journal = c.journal(s)
	}
	return s.startConsumer(programtest.Path(s, "./bench/orders"), append(c.flags(s, topic), "-budget", fmt.Sprint(c.budget),
		"-journal", journal, "-plugin", s.plugin(c.transport).Path, "-settings", s.asJSON(settings), "-options", s.asJSON(options))...)
}

func (c realisticCase) watermill(s *sample, topic string) *consumerProgram {
	return s.startConsumer(s.watermillProgram(), append(c.flags(s, topic), "-orders", "-url", c.consumerAddress())...)
}

func (c realisticCase) pulsarClient(s *sample, topic string) *consumerProgram {
	return s.startConsumer(programtest.Path(s, "./bench/pulsarclient"),
		"-n", fmt.Sprint(s.n), "-url", c.consumerAddress(), "-topic", topic, "-subscription", rand.Text(), "-failures", fmt.Sprint(c.failures))
}

func (c realisticCase) flags(s *sample, topic string) []string {
	return []string{
		"-n", fmt.Sprint(s.n), "-broker", c.transport, "-topic", topic, "-failures", fmt.Sprint(c.failures),
		fmt.Sprint("-keep-order=", c.keepOrder), c.callsFlag(), c.workFlag(),
	}
}

func (c realisticCase) callsFlag() string {
	return fmt.Sprint("-calls=", cmp.Or(c.workers, workload.Workers))
}

func (c realisticCase) workFlag() string { return fmt.Sprint("-work=", cmp.Or(c.work, workload.Work)) }

func (c realisticCase) consumerAddress() string { return cmp.Or(c.consumerURL, c.url) }
