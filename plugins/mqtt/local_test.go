// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"errors"
	"testing"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// localEndpoint gives s a persistent session at b.
func localEndpoint(t *testing.T, s *servicetest.Service, b *mosquitto.Broker, client string) *host.Endpoint {
	t.Helper()
	return s.Endpoint("in", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, persistent(settingsFor(b.URL(), b.Name(client))))
}

func TestLocalRetriesDoNotReachOtherSubscribers(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	orders := b.Name("orders")
	services := map[string]*servicetest.Service{
		"stored":    servicetest.New(t),
		"in-memory": servicetest.NewLossy(t),
	}
	for client, s := range services {
		in := localEndpoint(t, s, b, client)
		s.Handle(in.Subscription(orders), servicetest.Always(errors.New("out of stock")),
			host.LocalRetries(), host.MaxAttempts(3), servicetest.QuickBackoff(), host.DeadLetterTo(in.To(b.Name("dead"))))
		s.Start()
	}
	bystander, dead := b.Subscribe(1, []string{"orders"}), b.Subscribe(1, []string{"dead"})

	b.Publish(mosquitto.Message{Topic: "orders", Payload: []byte("x"), QoS: 1})
	dead.Messages(len(services))
	for _, s := range services {
		servicetest.Expect(t, "runs", s.AwaitRuns(3), orders+" 1 x", orders+" 2 x", orders+" 3 x")
		s.Stop()
	}
	servicetest.Expect(t, "messages on the topic", bystander.Drain(), "orders x")
	servicetest.Expect(t, "further dead letters", dead.Drain())
}

func TestWildcardWithJournalRetriesUnderOriginalTopic(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	topic, s := b.Name("sensors/7"), servicetest.New(t)
	in := localEndpoint(t, s, b, clientID)
	s.Handle(in.Subscription(b.Name("sensors/+"), host.Options(settings.SubscribeOptions{Filter: true})),
		servicetest.Always(errors.New("no reading")), host.MaxAttempts(3), servicetest.QuickBackoff())
	s.Start()
	b.Publish(mosquitto.Message{Topic: "sensors/7", Payload: []byte("x"), QoS: 1})
	servicetest.Expect(t, "runs", s.AwaitRuns(3), topic+" 1 x", topic+" 2 x", topic+" 3 x")
	s.Stop()

	servicetest.Expect(t, "dead letters", s.DeadLetters(), topic+" x")
}
