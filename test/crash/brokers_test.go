// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"crypto/rand"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/kafkabroker"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/rabbitmqbroker"
)

func TestGuaranteesHoldOnMQTT(t *testing.T) {
	t.Parallel()
	s := newSuite(t, func(t *testing.T) source {
		broker := mosquitto.Start(t, mosquitto.Config{Quiet: true, DefaultLimits: true, Persistent: true, Lines: []string{"set_tcp_nodelay true"}})
		url := broker.URL()
		return source{
			Plugin:   plugin(t, "mqtt"),
			Settings: object{"url": url, "client_id": "service", "session_expiry": "1h"},
			Route:    core.RetryCopy,
			sender:   object{"url": url, "client_id": "sender"},
			// This is Mosquitto's default for max_queued_messages.
			queueLimit: 1000,
			restart:    func() { broker.Stop(); broker.Start() },
		}
	})
	s.testAlone(t)
	s.testGroup(t, gracefulRestarts, nil)
}

func TestGuaranteesHoldOnPulsar(t *testing.T) {
	settings := object{"url": pulsar.Broker(t).URL()}
	testGuarantees(t, func(t *testing.T) source {
		return source{
			Plugin:         plugin(t, "pulsar"),
			Settings:       settings,
			Options:        object{"subscription": "service", "type": "shared"},
			OrderedOptions: object{"subscription": "service", "type": "failover"},
			Route:          core.RetryNack,
			sender:         settings,
		}
	})
}

func TestGuaranteesHoldOnNATS(t *testing.T) {
	testWithGroups(t, natsbroker.Config{}.Setup, func(t *testing.T, url string) source {
		settings := object{"url": url, "auto_create": true}
		return source{
			Plugin: plugin(t, "nats"), Settings: settings, Options: object{"group": "service", "ack_wait": takeover},
			Route: core.RetryNack, sender: settings, keepsOrder: true,
		}
	})
}

func TestGuaranteesHoldOnRabbitMQ(t *testing.T) {
	testWithGroups(t, rabbitmqbroker.Config{}.Setup, func(t *testing.T, url string) source {
		settings := object{"url": url, "auto_create": true}
		// auto_create would choose a delivery limit that no test reaches, so set RabbitMQ's default of 20.
		return source{
			Plugin: plugin(t, "rabbitmq"), Settings: settings, Options: object{"delivery_limit": 20}, sender: settings,
			Route: core.RetryNack, LimitedDelay: true,
			// A quorum queue reorders messages that are returned repeatedly.
			OrderedOptions: object{"queue_type": "classic"}, keepsOrder: true,
		}
	})
}

func TestGuaranteesHoldOnKafka(t *testing.T) {
	testWithGroups(t, kafkabroker.Config{Partitions: 4}.Setup, func(t *testing.T, address string) source {
		settings := object{"brokers": address, "auto_create": true, "session_timeout": takeover}
		// Each round has its own group, so that its kills cause no rebalance in another round.
		return source{
			Plugin: plugin(t, "kafka"), Settings: settings, Options: object{"group": rand.Text()}, sender: settings, partitioned: true,
			Route: core.RetryLocal, // Kafka has no nack, and a copy would reach other consumer groups
		}
	})
}

func TestGuaranteesHoldOnPostgresQueue(t *testing.T) {
	t.Parallel()
	server := postgres.New(t, "fsync=off")
	settings := object{"url": server.Database(t)}
	newSuite(t, func(t *testing.T) source {
		return source{
			Plugin: plugin(t, "postgres"), Settings: settings, Options: object{"group": "service", "lease": takeover},
			Route: core.RetryNack, sender: settings, partitioned: true,
		}
	}).testAloneAndInGroups(t, server)
}

// testWithGroups starts a broker, and runs both the single-service and the consumer group tests on it.
func testWithGroups(t *testing.T, setup daemon.Setup, newSource func(t *testing.T, address string) source) {
	t.Parallel()
	broker := daemon.Start(t, setup)
	s := newSuite(t, func(t *testing.T) source { return newSource(t, broker.URL) })
	s.testAloneAndInGroups(t, daemonServer{broker})
}

// testAloneAndInGroups runs the single-service tests, and then the consumer group tests. Those
// restart the broker, so they cannot run in parallel with the others.
func (s *suite) testAloneAndInGroups(t *testing.T, broker server) {
	t.Run("alone", s.testAlone) // returns when its parallel subtests have finished
	s.testGroup(t, consumerGroup, broker)
}

// daemonServer is a server that shuts down on SIGTERM.
type daemonServer struct{ server *daemon.Server }

func (s daemonServer) ShutDown(tb testing.TB) { check(tb, s.server.Process.Stop()) }
func (s daemonServer) Stop()                  { s.server.Process.Kill() }
func (s daemonServer) Start(tb testing.TB)    { check(tb, s.server.Start()) }
