// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// shared is the broker of every test that needs no restart or special configuration.
var shared mosquitto.Shared

func init() { atExit = append(atExit, shared.Close) }

// restartable configures a private broker that keeps its sessions over a restart.
var restartable = mosquitto.Config{Persistent: true, DefaultLimits: true}

// service is a host that runs the plugin as a process against Mosquitto. Its methods
// take and return topics without the namespace of the shared broker.
type service struct {
	*servicetest.Service
	t  *testing.T
	b  *mosquitto.Broker
	in *host.Endpoint
}

// newService returns a service that has no handlers yet.
func newService(t *testing.T, b *mosquitto.Broker, changes ...func(*settings.Settings)) *service {
	t.Helper()
	return attach(t, servicetest.New(t, host.WithDrainLimit(servicetest.Timeout)), b, changes...)
}

// newLossyService is like newService, for a test of the rules of a lossy subscription without a journal.
func newLossyService(t *testing.T, b *mosquitto.Broker, changes ...func(*settings.Settings)) *service {
	t.Helper()
	return attach(t, servicetest.NewLossy(t, host.WithDrainLimit(servicetest.Timeout)), b, changes...)
}

// successor returns the service that replaces s after a restart.
func (s *service) successor(changes ...func(*settings.Settings)) *service {
	s.t.Helper()
	return attach(s.t, s.Successor(), s.b, changes...)
}

// attach gives h an endpoint at b.
func attach(t *testing.T, h *servicetest.Service, b *mosquitto.Broker, changes ...func(*settings.Settings)) *service {
	t.Helper()
	s := &service{Service: h, t: t, b: b}
	set := settingsFor(b.URL(), b.Name(clientID))
	for _, change := range changes {
		change(&set)
	}
	s.in = s.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, set)
	return s
}

// through returns a settings change that makes the plugin connect through the proxy p.
func through(p *proxy.Proxy) func(*settings.Settings) {
	return func(s *settings.Settings) { s.URL = settings.URL(p.URL()) }
}

func receiveMaximum(n int) func(*settings.Settings) {
	return func(s *settings.Settings) { s.ReceiveMaximum = n }
}

func cleanSession(*settings.Settings) {}

// subscription returns a subscription to topic at the given QoS.
func (s *service) subscription(topic string, qos int, more ...host.SubscriptionOption) *host.Subscription {
	return s.in.Subscription(s.b.Name(topic), append(more, host.Options(settings.SubscribeOptions{QoS: new(qos)}))...)
}

// subscriptionWith returns a subscription with the options o.
func (s *service) subscriptionWith(name string, o settings.SubscribeOptions) *host.Subscription {
	return s.in.Subscription(s.b.Name(name), host.Options(o))
}

func (s *service) to(topic string) core.Destination { return s.in.To(s.b.Name(topic)) }

func (s *service) AwaitRuns(n int) []string {
	s.t.Helper()
	return s.local(s.Service.AwaitRuns(n))
}

func (s *service) AwaitStarted(n int) []string {
	s.t.Helper()
	return s.local(s.Service.AwaitStarted(n))
}

func (s *service) RemainingRuns() []string { return s.local(s.Service.RemainingRuns()) }

// local strips the test's topic prefix on the shared broker from each recorded handler run.
func (s *service) local(runs []string) (out []string) {
	for _, r := range runs {
		out = append(out, strings.TrimPrefix(r, s.b.Name("")))
	}
	return out
}

// untilAttempt returns a handler that fails with the given error before attempt n, and acks from then on.
func untilAttempt(n uint64, result error) func(*host.Message[[]byte]) error {
	return func(m *host.Message[[]byte]) error {
		if m.Attempt() >= n {
			return nil
		}
		return result
	}
}

// put publishes with mosquitto_pub.
func (s *service) put(topic, payload string, qos int) {
	s.t.Helper()
	s.b.Publish(mosquitto.Message{Topic: topic, Payload: []byte(payload), QoS: qos})
}

// stop stops the service and waits until the broker has logged its DISCONNECT.
func (s *service) stop() {
	s.t.Helper()
	s.Stop()
	s.b.Await(1, "Received DISCONNECT from "+clientID)
}

// expectCodes checks how often each log code appears. A code that is not in want must not appear.
// L-CHECK, L-DECL and L-ERR are not checked.
func (s *service) expectCodes(want map[string]int) {
	s.t.Helper()
	for _, code := range []string{
		"L-UNS", "L-CAP-DL", "L-CAP-RJ", "L-LOST", "L-DELAY", "L-DEC", "L-PAN", "L-FF", "L-REPLY", "L-STREAM", "L-ABND", "L-COPY", "L-DBL", "L-REF", "L-COUNT", "L-HELD",
	} {
		if got := s.Log.CountCode(code); got != want[code] {
			s.t.Errorf("%d lines of %s, want %d\n%s", got, code, want[code], s.Log)
		}
	}
}

// kill sends SIGKILL to the plugin process and waits until the host restarts it.
func (s *service) kill() {
	s.t.Helper()
	started := s.Log.Lines("plugin process started")
	killPlugin(s.t, started[len(started)-1])
	s.Eventually("the plugin is restarted", func() bool { return len(s.Log.Lines("plugin process started")) > len(started) })
}

// expectRedelivery checks that the next service with the same client id receives the message "x" again.
func expectRedelivery(t *testing.T, stopped *service, qos int) {
	t.Helper()
	s := stopped.successor(persistentSession)
	s.Handle(s.subscription("t", qos), func(m *host.Message[[]byte]) error {
		if m.Header("mqtt-redelivered") != "true" {
			t.Errorf("not marked as redelivered: %v", m.Headers())
		}
		return nil
	})
	s.Start()
	servicetest.Expect(t, "runs after a restart", s.AwaitRuns(1), "t 1 x")
	s.Stop()
}

// expectNoRedelivery checks that the next service with the same client id receives
// only new messages.
func expectNoRedelivery(t *testing.T, stopped *service, session func(*settings.Settings)) {
	t.Helper()
	s := stopped.successor(session)
	s.Handle(s.subscription("t", 1), servicetest.Always(nil))
	s.Start()
	s.put("t", "new", 1)
	servicetest.Expect(t, "runs after a restart", s.AwaitRuns(1), "t 1 new")
	s.Stop()
}

// numbers returns the payloads "1" to n.
func numbers(n int) []string {
	var out []string
	for i := range n {
		out = append(out, fmt.Sprint(i+1))
	}
	return out
}

// copied returns the text that a Mosquitto subscriber reports for a retry copy.
func copied(name, payload string, count int) string {
	return fmt.Sprintf("%s %s x-ruststream-retry-count=%d", name, payload, count)
}
