// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"context"
	"crypto/rand"
	"regexp"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/plugin/conform"
	"github.com/longshore-go/longshore/internal/plugin/conform/external"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// runConformance runs the conformance cases whose names match pattern, against the broker at address.
// A proxy cuts the connection, and a Paho client reads what the plugin publishes.
func runConformance(t *testing.T, address string, change func(*settings.Settings), o settings.SubscribeOptions, pattern string) {
	t.Helper()
	collect := external.Collect([]string{programtest.Path(t, "github.com/longshore-go/longshore/internal/testkit/mosquitto/longshore-mqtt-outside"), "collect"})
	cut := proxy.Start(t, address)
	set := settingsFor(cut.URL(), plugintest.CaseWord)
	smallPackets(&set) // testing the default packet limit is slow, and "make cards" already does it
	change(&set)
	responder := "echo/" + rand.Text()
	connectAs(t, "mqtt://"+address, responder).responder(responder, echo)
	plugintest.Run(t, plugintest.Subject{
		Path: pluginPath(t), Settings: set, Options: o, Echo: responder, Wait: servicetest.Timeout,
		Collect: func(ctx context.Context, at plugintest.Place, ready func(), got func(core.Message)) error {
			return collect(ctx, conform.Place(at), ready, got)
		},
		Disconnect: func(context.Context, plugintest.Place) error {
			cut.Cut()
			return nil
		},
	}, plugintest.Only(regexp.MustCompile(pattern)))
}

// "make cards" runs the whole conformance suite on Mosquitto with a persistent session, at QoS 0 and 1. This
// test adds the cases that need test hooks, such as a responder, and reruns some cases with other settings.
func TestConformance(t *testing.T) {
	t.Parallel()
	// mosquitto.Start turns off the broker's queue limit, which the suite's bursts of messages would exceed.
	address := mosquitto.Start(t, mosquitto.Config{Quiet: true}).Address()
	for _, tt := range []struct {
		name, address string
		set           func(*settings.Settings)
		o             settings.SubscribeOptions
		only          string
	}{
		{"persistent session", address, persistentSession, settings.SubscribeOptions{}, "^request/"},
		{"clean session", address, cleanSession, settings.SubscribeOptions{}, "^(inspect|unsettled|stop)/"},
		{"QoS 2", address, persistentSession, settings.SubscribeOptions{QoS: new(2)}, "^(settle|copy|unsettled)/"},
		{"ordered acks", address, func(s *settings.Settings) { persistentSession(s); s.OrderedAcks = true }, settings.SubscribeOptions{}, "^(settle|unsettled)/"},
		{"embedded broker", embed(t, false).address, persistentSession, settings.SubscribeOptions{}, "^(settle/(ack|order|random-order)$|publish/(receipts|order|headers-repeats)$|unsettled/)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			runConformance(t, tt.address, tt.set, tt.o, tt.only)
		})
	}
}
