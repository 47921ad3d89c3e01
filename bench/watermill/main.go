// SPDX-License-Identifier: Apache-2.0

//go:build unix

// Command watermill measures watermill's router or publisher, and prints messages per second
// and CPU nanoseconds per message. It is a module of its own to keep watermill out of
// longshore's dependencies.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/ThreeDotsLabs/watermill/pubsub/gochannel"

	"github.com/longshore-go/longshore/bench/workload"
)

const (
	window     = 1024 // longshore's largest default window
	publishers = 256  // longshore's default limit on unconfirmed publishes
)

var (
	logger      = watermill.NopLogger{}
	errorLogger = watermill.NewStdLogger(false, false) // the routers use this logger to log failed handlers
)

var nextPayload = workload.Cycle(func(i int) []byte {
	payload, _ := workload.Message(i)
	return payload
})

func main() {
	n := flag.Int64("n", 100_000, "messages, of which the first tenth is warm-up")
	name := flag.String("broker", "", "kafka, nats, rabbitmq or, with -orders, postgres; the default is watermill's Go channel")
	url := flag.String("url", "", "the broker's address")
	topic := flag.String("topic", "orders", "an existing topic, subject or queue")
	publish := flag.Bool("publish", false, "publish to the broker instead of consuming its backlog")
	orders := flag.Bool("orders", false, "run package workload instead, which prints its own lines")
	keepOrder := flag.Bool("keep-order", false, "with -orders on Kafka or PostgreSQL, keep each key in order through retries")
	failures := flag.Float64("failures", workload.Failures, "with -orders, the share of messages that fail once")
	database := flag.String("database", "", "run the production benchmark instead, on Kafka and this PostgreSQL URL")
	forwarders := flag.Int("forwarders", 1, "with -database, the number of outbox tables")
	calls := flag.Int("calls", workload.Workers, "with -orders on PostgreSQL, concurrent handler calls")
	work := flag.Duration("work", workload.Work, "with -orders, the duration of a handler call")
	ordinary := flag.Bool("ordinary", false, "with -orders, keep watermill's defaults and set up no retries")
	var tables sqlTables
	flag.IntVar(&tables.count, "tables", 1, "on PostgreSQL, the number of tables that share the keys")
	flag.DurationVar(&tables.poll, "poll", pollInterval, "on PostgreSQL, the time between the queries of an idle table")
	flag.BoolVar(&tables.queue, "queue", false, "on PostgreSQL, use the queue schema instead of offsets")
	feed := flag.Bool("feed", false, "publish the messages of package workload to PostgreSQL instead")
	later := flag.Int("later", 0, "with -feed, messages to publish at a steady pace, after the first n")
	pace := flag.Duration("pace", workload.Pace, "with -feed, the time between the later messages")
	flag.Parse()
	if *feed {
		tables.feed(*url, int(*n), *later, *pace)
		return
	}
	if *database != "" {
		runProduction(*database, *url, *topic, int(*n), *forwarders)
		return
	}
	if *orders {
		handler := workload.NewHandler(int(*n), *failures, os.Stdout)
		handler.SetWorkers(*calls)
		handler.SetWork(*work)
		runOrders(*name, *url, *topic, handler, *keepOrder, *ordinary, tables)
		return
	}

	m := &meter{total: *n, warmUp: max(*n/10, 1), readings: make(chan reading, 2)}
	switch b, ok := brokers[*name]; {
	case *name == "":
		runChannel(m, *topic)
	case !ok:
		log.Fatalf("unknown broker %q", *name)
	case *publish:
		p, err := b.publisher(*url)
		check(err)
		runPublishers(m, p, *topic)
	default:
		s, err := b.subscriber(*url)
		check(err)
		runRouter(s, *topic, m.add)
	}
	m.print()
}

// runChannel benchmarks watermill's Go channel. It limits the messages in flight, which the channel does not.
func runChannel(m *meter, topic string) {
	channel, inFlight := gochannel.NewGoChannel(gochannel.Config{}, logger), make(chan struct{}, window)
	runRouter(channel, topic, func() {
		m.add()
		<-inFlight
	})
	for range m.total {
		inFlight <- struct{}{}
		check(channel.Publish(topic, message.NewMessage("", nextPayload())))
	}
}

func runRouter(s message.Subscriber, topic string, handle func()) {
	router, err := message.NewRouter(message.RouterConfig{}, logger)
	check(err)
	router.AddConsumerHandler("count", topic, s, func(*message.Message) error {
		handle()
		return nil
	})
	go func() { check(router.Run(context.Background())) }()
	<-router.Running()
}

// runPublishers publishes from many goroutines, because each Publish waits for its confirmation.
func runPublishers(m *meter, p message.Publisher, topic string) {
	var started atomic.Int64
	for range publishers {
		go func() {
			for started.Add(1) <= m.total {
				check(p.Publish(topic, message.NewMessage("", nextPayload())))
				m.add()
			}
		}()
	}
}

type meter struct {
	total, warmUp int64
	count         atomic.Int64
	readings      chan reading
}

type reading struct {
	at  time.Time
	cpu int64
}

func (m *meter) add() {
	if i := m.count.Add(1); i == m.warmUp || i == m.total {
		var u syscall.Rusage
		check(syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		m.readings <- reading{time.Now(), u.Utime.Nano() + u.Stime.Nano()}
	}
}

// print waits for the last message, and prints the rate and the CPU time per message.
func (m *meter) print() {
	start, end, measured := <-m.readings, <-m.readings, float64(m.total-m.warmUp)
	_, err := fmt.Fprintln(os.Stdout, measured/end.at.Sub(start.at).Seconds(), float64(end.cpu-start.cpu)/measured)
	check(err)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
