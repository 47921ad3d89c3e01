// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package crash

import (
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/testkit/daemon"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/natsbroker"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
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

func TestGuaranteesHoldOnNATS(t *testing.T) {
	testWithGroups(t, natsbroker.Config{}.Setup, func(t *testing.T, url string) source {
		settings := object{"url": url, "auto_create": true}
		return source{
			Plugin: plugin(t, "nats"), Settings: settings, Options: object{"group": "service", "ack_wait": takeover},
			Route: core.RetryNack, sender: settings, keepsOrder: true,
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
