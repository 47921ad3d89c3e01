// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/postgres"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// sensorTopic matches the filters allSensors and temperatures.
const sensorTopic = "sensors/7/temp"

// filter is a subscription of a service.
type filter struct {
	name, group, connection string
	qos                     int
}

var (
	allSensors   = filter{name: "sensors/#", qos: 1}
	temperatures = filter{name: "sensors/+/temp", qos: 1}
	alarms       = filter{name: "alarms/#", qos: 1}
)

func (f filter) in(group string) filter {
	f.group = group
	return f
}

func (f filter) on(connection string) filter {
	f.connection = connection
	return f
}

func (f filter) at(qos int) filter {
	f.qos = qos
	return f
}

// sessionOf returns a change to the settings that the manual shows.
func sessionOf(id string) func(*settings.Settings) {
	return func(s *settings.Settings) {
		persistentSession(s)
		s.ClientID, s.CleanStart = id, nil
	}
}

func (s *service) declare(filters ...filter) {
	for _, f := range filters {
		o := settings.SubscribeOptions{Filter: true, Group: f.group, Connection: f.connection, QoS: new(f.qos)}
		s.Handle(s.subscriptionWith(f.name, o), servicetest.Always(nil))
	}
}

func (s *service) read(filters ...filter) *service {
	s.t.Helper()
	s.declare(filters...)
	s.Start()
	return s
}

func firstRelease(t *testing.T, filters ...filter) *service {
	t.Helper()
	return newService(t, mosquitto.Start(t, mosquitto.Config{DefaultLimits: true}), sessionOf(clientID)).read(filters...)
}

func (s *service) putAll(topic string, n int) {
	s.t.Helper()
	s.b.PublishAll(mosquitto.Message{Topic: topic, QoS: 1}, numbers(n)...)
}

// expectReadings checks that the next runs are those of putAll(sensorTopic, n).
func (s *service) expectReadings(what string, n int) {
	s.t.Helper()
	var want []string
	for _, payload := range numbers(n) {
		want = append(want, sensorTopic+" 1 "+payload)
	}
	servicetest.Expect(s.t, what, s.AwaitRuns(n), want...)
}

func (s *service) expectNewReadingsOnce() {
	s.t.Helper()
	s.putAll(sensorTopic, 5)
	s.expectReadings("new messages", 5)
}

func TestChangedFilterLosesNothingAndRunsEachMessageOnce(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		before, after filter
		queued        int
	}{
		"edited":             {allSensors, temperatures, 50},
		"given a group":      {allSensors, allSensors.in("a"), 50},
		"another group":      {allSensors.in("a"), allSensors.in("b"), 50},
		"no group any more":  {allSensors.in("a"), allSensors, 50},
		"edited to QoS 0":    {allSensors, temperatures.at(0), 50},
		"a group at QoS 0":   {allSensors.at(0), allSensors.at(0).in("a"), 0},
		"another connection": {allSensors, allSensors.on("own"), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := firstRelease(t, tt.before)
			s.Stop()
			if tt.queued > 0 {
				s.putAll(sensorTopic, tt.queued)
			}

			s = s.successor(sessionOf(clientID)).read(tt.after)
			s.expectReadings("queued messages", tt.queued)
			s.expectNewReadingsOnce()
			s.Stop()
		})
	}
}

func TestRemovedFilterDoesNotFillTheSession(t *testing.T) {
	t.Parallel()
	s := firstRelease(t, allSensors, alarms)
	s.Stop()
	s.putAll("alarms/fire", 3)
	s = s.successor(sessionOf(clientID)).read(allSensors)
	s.expectNewReadingsOnce()
	s.Stop()
	if lines := s.Log.Lines("clean_start"); len(lines) > 0 {
		t.Errorf("the log advises discarding the session: %q", lines)
	}

	s.putAll("alarms/fire", 1100) // more than Mosquitto queues
	s.putAll(sensorTopic, 50)
	s = s.successor(sessionOf(clientID)).read(allSensors)
	s.expectReadings("queued messages", 50)
	s.Stop()
}

func TestFilterOfAFailedStartupIsUnsubscribed(t *testing.T) {
	t.Parallel()
	s := firstRelease(t, allSensors)
	s.Stop()

	failed := s.successor(sessionOf(clientID))
	failed.declare(temperatures)
	closed := mosquitto.Start(t, mosquitto.Config{Users: map[string]string{"other": "secret"}})
	failed.Endpoint("closed", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, settings.Settings{URL: settings.URL(closed.URL())})
	failed.Launch()
	expectStartError(t, failed.Service, "closed")
	s.b.Await(1, clientID+" 1 "+temperatures.name)

	s = failed.successor(sessionOf(clientID)).read(allSensors)
	s.expectNewReadingsOnce()
	s.Stop()
}

// Both replicas are stopped before the first is updated, so the journal's latest source is the new one.
func TestEachReplicaUnsubscribesInItsOwnSession(t *testing.T) {
	t.Parallel()
	server := postgres.New(t, "fsync=off")
	for name, tt := range map[string]struct{ before, after filter }{
		"edited":                     {allSensors, temperatures},
		"without its group at QoS 0": {allSensors.at(0).in("a"), allSensors.at(0)},
	} {
		t.Run(name, func(t *testing.T) {
			b, pool := mosquitto.Start(t, mosquitto.Config{DefaultLimits: true}), postgres.Pool(t, server.Database(t))
			start := func(replica int, f filter) *service {
				j, err := pgjournal.Open(t.Context(), pool, "shop")
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { j.Close(context.Background()) })
				return attach(t, servicetest.New(t, host.WithJournal(j)), b, sessionOf(fmt.Sprint("replica", replica))).read(f)
			}
			replicas := []*service{start(0, tt.before), start(1, tt.before)}
			for _, s := range replicas {
				s.Stop()
			}
			replicas = []*service{start(0, tt.after), start(1, tt.after)}
			replicas[0].putAll(sensorTopic, 5)
			for _, s := range replicas {
				s.expectReadings("new messages", 5)
				s.Stop()
			}
		})
	}
}

func TestEndpointWithoutSubscriptionsLeavesTheSessionAlone(t *testing.T) {
	t.Parallel()
	for _, qos := range []int{1, 2} {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			t.Parallel()
			s := firstRelease(t, allSensors.at(qos))
			s.Stop()
			s.b.PublishAll(mosquitto.Message{Topic: sensorTopic, QoS: qos}, numbers(200)...)
			connectAs(t, s.b.URL(), "server").responder("rpc", echo)

			sender := s.successor(sessionOf(clientID)).read()
			got, err := host.Request[string, string](t.Context(), sender.Host, sender.to("rpc"), "ping", host.WithTimeout(servicetest.Timeout))
			if got != "ping" || err != nil {
				t.Errorf("got the reply %q, %v", got, err)
			}
			sender.Log.Await(t, "this endpoint has no subscriptions")
			sender.Stop()

			s = sender.successor(sessionOf(clientID))
			s.putAll("longshore/replies/"+clientID, 1) // a late reply is no loss
			s.read(allSensors.at(qos)).expectReadings("queued messages", 200)
			s.expectNewReadingsOnce()
			s.Stop()
			s.expectCodes(nil)
		})
	}
}
