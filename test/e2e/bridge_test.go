// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"crypto/rand"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	mqtt "github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// A message is bridged from MQTT to Pulsar and back with its headers, and always fails at the last
// handler. Pulsar ignores the attempt count in the headers, and MQTT continues counting from it.
func TestBridgeOverMQTTAndPulsar(t *testing.T) {
	t.Parallel()
	sea, land, topic := mosquitto.Start(t, mosquitto.Config{}), pulsarShared.Broker(t), rand.Text()
	graves := sea.Subscribe(1, []string{"graves"})
	s := newService(t)
	near := s.mqtt("near", mqtt.Settings{URL: mqtt.URL(sea.URL()), ClientID: "near", CleanStart: new(true)})
	middle := s.Endpoint("middle", host.Plugin{Name: "pulsar", Path: pulsarPlugin(t)}, map[string]any{"url": land.URL(), "default_subscription": pulsarSub})
	far := s.mqtt("far", mqtt.Settings{URL: mqtt.URL(sea.URL()), ClientID: "far", CleanStart: new(true)})
	carry := func(from *host.Subscription, to *host.Publisher[core.Message], dead core.Destination) *tally {
		return s.record(from, func(m *host.Message[[]byte]) error {
			_, err := to.Publish(t.Context(), core.Message{Headers: m.Headers().Clone(), Payload: m.Value})
			return err
		}, host.MaxAttempts(3), host.DeadLetterTo(dead))
	}
	there := carry(near.Subscription("near"), host.To[core.Message](s.Host, middle.To(topic)), near.To("lost"))
	back := carry(middle.Subscription(topic), host.To[core.Message](s.Host, far.To("far")), middle.To(topic+"-lost"))
	last := s.record(far.Subscription("far"), func(m *host.Message[[]byte]) error {
		if n := len(m.Headers()) - len(m.Headers().Without(core.CountHeader)); n != 1 {
			t.Errorf("attempt %d has %d count headers, want 1", m.Attempt(), n)
		}
		return host.Retry(nil)
	}, host.MaxAttempts(3), servicetest.QuickBackoff(), host.DeadLetterTo(far.To("graves")), host.RetryTo(far.To("far")))
	s.serve()
	tenant := mosquitto.Property{Name: "x-tenant", Value: "acme"}
	sea.Publish(mosquitto.Message{Topic: "near", Payload: []byte("x"), QoS: 1, Properties: []mosquitto.Property{tenant, {Name: core.CountHeader, Value: "1"}}})
	dead := graves.Messages(1)[0]
	land.AwaitBacklog(topic, pulsarSub, 0)
	s.shutdown()
	got := [][]uint64{there.attempts("x"), back.attempts("x"), last.attempts("x")}
	if diff := cmp.Diff([][]uint64{{2}, {1}, {2, 3}}, got); diff != "" {
		t.Errorf("attempts at each hop (-want +got):\n%s", diff)
	}
	if !slices.Contains(dead.Properties, tenant) {
		t.Errorf("got the dead letter %v, want it to have the tenant header", dead)
	}
	if rest := graves.Drain(); len(rest) > 0 {
		t.Errorf("more dead letters: %v", rest)
	}
}
