// SPDX-License-Identifier: Apache-2.0

package mqtt_test

import (
	"context"
	"regexp"
	"testing"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/internal/conform"
	"github.com/longshore-go/longshore/internal/conform/outside"
	"github.com/longshore-go/longshore/internal/testkit/mosquitto/proxy"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/internal/testkit/servicetest"
	"github.com/longshore-go/longshore/pluginapi/plugintest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// pluginPath builds the plugin.
func pluginPath(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/mqtt/longshore-transport-mqtt")
}

// runConformance runs the conformance cases that match only against the broker at
// address. A proxy cuts the connection, and Paho reads what the plugin publishes.
func runConformance(t *testing.T, address string, change func(*settings.Settings), o settings.SubscribeOptions, only string) {
	t.Helper()
	collect := outside.Collect([]string{programtest.Path(t, "github.com/longshore-go/longshore/internal/testkit/mosquitto/longshore-mqtt-outside"), "collect"})
	cut := proxy.Start(t, address)
	set := settings.Settings{URL: settings.URL(cut.URL()), ClientID: plugintest.CaseWord}
	smallPackets(&set) // make cards covers the default, which is slow
	change(&set)
	connectAs(t, "mqtt://"+address, "echo").responder("echo", echo)
	plugintest.Run(t, plugintest.Subject{
		Path: pluginPath(t), Settings: set, Options: o, Echo: "echo", Wait: servicetest.Limit,
		Collect: func(ctx context.Context, at plugintest.Place, ready func(), got func(core.Message)) error {
			return collect(ctx, conform.Place(at), ready, got)
		},
		Disconnect: func(context.Context, plugintest.Place) error {
			cut.Cut()
			return nil
		},
	}, plugintest.Only(regexp.MustCompile(only)))
}

func TestConformanceOnEmbeddedBroker(t *testing.T) {
	t.Parallel()
	runConformance(t, embed(t, false).address, keptSession, settings.SubscribeOptions{}, "")
}
