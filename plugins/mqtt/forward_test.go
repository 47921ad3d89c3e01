// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/plugins/mqtt/internal/carry"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// hour is a message expiry, in seconds, that outlasts any test.
const hour = 3600

// startGateway starts a service that forwards messages from the filter "in/+" to the topic "out", through a
// second plugin process. It keeps the order within each topic.
func startGateway(t *testing.T, h *servicetest.Service, b *mosquitto.Broker, uplinkURL string) *service {
	t.Helper()
	s := attach(t, h, b, persistentSession)
	uplink := s.Endpoint("uplink", host.Plugin{Name: "mqtt", Path: pluginPath(t)}, settingsFor(uplinkURL, b.Name("uplink")))
	host.Handle[[]byte](s.subscriptionWith("in/+", settings.SubscribeOptions{Filter: true, RetainAsPublished: true}), nil,
		host.Forward(uplink.To(b.Name("out")), host.ForwardMessageOptions(settings.PublishOptions{AsReceived: true})),
		host.ByKeyFunc(func(m core.Message) string { return m.Name }), host.KeepOrder())
	s.Start()
	return s
}

// retainAndExpiry returns one line per message, sorted. Each expiry is rounded up to whole hours.
func retainAndExpiry(messages []mosquitto.Message) (lines []string) {
	for _, m := range messages {
		lines = append(lines, fmt.Sprintf("%s retain=%t expiry=%dh", m.Payload, m.Retain, (m.Expiry+hour-1)/hour))
	}
	slices.Sort(lines)
	return lines
}

func TestForwardKeepsRetainAndExpiry(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	out := b.Subscribe(1, []string{"out"}, "--retain-as-published")
	b.Publish(mosquitto.Message{Topic: "in/a", Payload: []byte("earlier"), QoS: 1, Retain: true})
	s := startGateway(t, servicetest.New(t), b, b.URL())
	b.Publish(
		mosquitto.Message{Topic: "in/a", Payload: []byte("live"), QoS: 1, Retain: true, Expiry: hour},
		mosquitto.Message{Topic: "in/a", Payload: []byte("plain"), QoS: 1},
	)
	servicetest.Expect(t, "forwards", retainAndExpiry(out.Messages(3)),
		"earlier retain=true expiry=0h", "live retain=true expiry=1h", "plain retain=false expiry=0h")
	s.Stop()
}

func TestForwardKeepsRetainAndExpiryThroughTheJournal(t *testing.T) {
	t.Parallel()
	const shortExpiry = 5 // seconds
	b := shared.For(t)
	out := b.Subscribe(1, []string{"out"}, "--retain-as-published")
	uplink := proxy.Start(t, b.Address())
	s := startGateway(t, servicetest.New(t), b, uplink.URL())
	uplink.Refuse()
	uplink.Cut()
	// The first message of each topic is parked in the journal. Later ones are held to keep the order.
	messages := []mosquitto.Message{
		{Topic: "in/a", Payload: []byte("stored, expired"), QoS: 1, Expiry: shortExpiry},
		{Topic: "in/a", Payload: []byte("held, expired"), QoS: 1, Expiry: shortExpiry},
		{Topic: "in/a", Payload: []byte("held"), QoS: 1, Retain: true, Expiry: hour},
		{Topic: "in/b", Payload: []byte("stored"), QoS: 1, Retain: true, Expiry: hour},
	}
	b.Publish(messages...)
	b.Await(len(messages), "Received PUBACK from "+clientID)
	expired := time.After(shortExpiry * time.Second)
	s.Stop()
	<-expired // wait in real time, because the plugin runs in another process

	s = startGateway(t, s.Successor(), b, b.URL())
	got := out.Messages(2)
	servicetest.Expect(t, "forwards", retainAndExpiry(got), "held retain=true expiry=1h", "stored retain=true expiry=1h")
	for _, m := range got {
		if m.Expiry > hour-shortExpiry {
			t.Errorf("%s: got an expiry of %ds, which ignores the time in the journal", m.Payload, m.Expiry)
		}
	}
	s.Eventually("the expired forwards are counted", func() bool {
		return slices.ContainsFunc(s.Health().Endpoints, func(e host.EndpointHealth) bool { return e.Name == "uplink" && e.Lost == 2 })
	})
	s.Stop()
	s.expectCodes(nil)
	if len(s.Log.Lines("expired messages were not sent")) == 0 {
		t.Errorf("the expired forwards are not logged:\n%s", s.Log)
	}
	servicetest.Expect(t, "further forwards", out.Drain())
}

func TestAsReceivedWithOtherOptionsAndCarries(t *testing.T) {
	t.Parallel()
	b := shared.For(t)
	out := b.Subscribe(1, []string{"out"}, "--retain-as-published")
	d := connectAs(t, b.URL(), b.Name("uplink"))
	twoHours := carry.Append(nil, &carry.Carry{Deadline: time.Now().Add(2 * time.Hour).UnixMilli()})
	for _, tt := range []struct {
		name    string
		options settings.PublishOptions
		carry   []byte
		want    string
	}{
		{"without the option", settings.PublishOptions{}, twoHours, "x retain=false expiry=0h"},
		{"shorter expiry", settings.PublishOptions{AsReceived: true, Expiry: core.Duration(time.Hour)}, twoHours, "x retain=true expiry=1h"},
		{"longer expiry", settings.PublishOptions{AsReceived: true, Expiry: core.Duration(3 * time.Hour)}, twoHours, "x retain=true expiry=2h"},
		{"another transport's carry", settings.PublishOptions{AsReceived: true}, []byte(`{"expiration":"1000"}`), "x retain=true expiry=0h"},
	} {
		m := servicetest.Message(b.Name("out"), "x", "mqtt-retained", "true")
		m.Options, m.Carry = servicetest.Options(t, tt.options), tt.carry
		d.mustPublish(m)
		servicetest.Expect(t, tt.name, retainAndExpiry(out.Messages(1)), tt.want)
	}
}
