// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package chaos

import (
	"context"
	"crypto/rand"
	"testing"
	"time"

	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/pulsarbroker"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
	"github.com/longshore-go/longshore/internal/testkit/waittest"
)

// everydayBroker describes a kind of server, and the documented behaviour of its transport.
type everydayBroker struct {
	name  string
	start func(*testing.T) server

	partitioned  bool          // keeps order per key, but not across the topic
	oneReplica   bool          // run only one replica, because several would receive the same key
	interrupts   bool          // reassigns a partition without waiting for its handlers
	forgetsAcks  bool          // may lose older acks in a restart while keeping newer ones
	needsSession bool          // the broker stores messages only after the service has connected once
	ackWait      time.Duration // the redelivery delay for the unacked messages of a closed connection
}

func (b everydayBroker) String() string { return b.name }

var everydayBrokers = []everydayBroker{
	{name: "NATS", start: startNATS, oneReplica: true, ackWait: 30 * time.Second},
	{name: "Kafka", start: startKafka, partitioned: true},
	{name: "RabbitMQ", start: startRabbit},
	{name: "Pulsar", start: startPulsar, partitioned: true, interrupts: true, forgetsAcks: true},
	{name: "PostgresQueue", start: startPostgres},
	mqttBroker,
}

var mqttBroker = everydayBroker{name: "MQTT", start: startMosquitto, oneReplica: true, needsSession: true}

// server is a running broker.
type server struct {
	settings    func() object // returns the settings for a new client
	create      func(t *testing.T, topic string) source
	stop, start func()
}

// source is a topic, with the options of its subscription.
type source struct {
	Topic   string
	Options object
}

func startNATS(t *testing.T) server {
	return daemonServer(t, natsBroker{}, daemon.Start(t, natsbroker.Config{}.Setup))
}

func startKafka(t *testing.T) server {
	return daemonServer(t, kafkaBroker{}, daemon.Start(t, kafkabroker.Config{}.Setup))
}

func startRabbit(t *testing.T) server {
	return daemonServer(t, rabbitBroker{}, daemon.Start(t, rabbitmqbroker.Config{}.Setup))
}

func startPulsar(t *testing.T) server {
	return daemonServer(t, pulsarBroker{}, pulsarNode(pulsarbroker.Start(t, pulsarbroker.Config{Lines: pulsarDefaults})))
}

func startPostgres(t *testing.T) server {
	database := postgres.New(t, "fsync=off")
	s := orderedServer(postgresBroker{}, database.Database(t))
	s.stop = func() { database.ShutDown(t) }
	s.start = func() { database.Start(t) }
	return s
}

func daemonServer(t *testing.T, b broker, node *daemon.Server) server {
	s := orderedServer(b, node.URL)
	s.stop = func() { check(t, node.Process.Stop()) }
	s.start = func() { check(t, node.Start()) }
	return s
}

// orderedServer returns a server whose topics and subscriptions are set up as in the partition trials.
func orderedServer(b broker, url string) server {
	settings, _, _ := b.configure(job{URLs: []string{url}})
	return server{
		settings: func() object { return settings },
		create: func(t *testing.T, topic string) source {
			ctx, cancel := context.WithTimeout(t.Context(), waittest.Timeout)
			defer cancel()
			check(t, b.dialOrdered(t, url).create(ctx, topic))
			return source{topic, b.orderedOptions(topic)}
		},
	}
}

// startMosquitto follows the manual's advice against loss: persistence, a longer queue and persistent sessions.
func startMosquitto(t *testing.T) server {
	b := mosquitto.Start(t, mosquitto.Config{Quiet: true, Persistent: true, DefaultLimits: true, Lines: []string{"max_queued_messages 100000"}})
	return server{
		settings: func() object {
			return object{"url": b.URL(), "client_id": rand.Text(), "session_expiry": "1h"}
		},
		create: func(_ *testing.T, topic string) source { return source{topic, object{}} },
		stop:   b.Stop,
		start:  b.Start,
	}
}
