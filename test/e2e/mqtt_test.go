// SPDX-License-Identifier: Apache-2.0

//go:build integration && unix

package e2e

import (
	"testing"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/internal/testkit/programtest"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// mqttClient is the services' client id.
const mqttClient = "svc"

func mqttPlugin(t *testing.T) string {
	t.Helper()
	return programtest.Path(t, "github.com/longshore-go/longshore/plugins/mqtt/longshore-transport-mqtt")
}

// persistentSession returns settings with a persistent session.
func persistentSession(url string) settings.Settings {
	return settings.Settings{URL: settings.URL(url), ClientID: mqttClient, SessionExpiry: core.Duration(time.Hour)}
}

// mqtt adds an MQTT endpoint to s.
func (s *service) mqtt(name string, set settings.Settings) *host.Endpoint {
	s.t.Helper()
	return s.Endpoint(name, host.Plugin{Name: "mqtt", Path: mqttPlugin(s.t)}, set)
}

// withQoS returns the option that sets a subscription's QoS.
func withQoS(qos int) host.SubscriptionOption {
	return host.Options(settings.SubscribeOptions{QoS: new(qos)})
}
