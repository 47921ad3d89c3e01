// SPDX-License-Identifier: Apache-2.0

//go:build integration

package mqtt_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
	"github.com/longshore-go/longshore/plugins/mqtt/settings"
)

// The cases that a session has to do with, and those that the QoS of what is read
// has to do with.
const (
	ofSessions   = "^(inspect|credit|settle|honesty|publish|request|seek|copy|unsettled|stop|kill|leak)/"
	ofDeliveries = "^(inspect|credit|settle|honesty|seek|copy|unsettled|stop)/"
)

// The plugin conforms on Mosquitto with persistent and clean sessions, at QoS 0 to 2.
func TestConformance(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		set  func(*settings.Settings)
		o    settings.SubscribeOptions
		only string // cases; the others are as with the first one
	}{
		{"kept", keptSession, settings.SubscribeOptions{}, ""},
		{"not kept", func(*settings.Settings) {}, settings.SubscribeOptions{}, ofSessions},
		{"kept, QoS 2", keptSession, settings.SubscribeOptions{QoS: new(2)}, ofDeliveries},
		{"ordered acks", func(s *settings.Settings) { keptSession(s); s.OrderedAcks = true }, settings.SubscribeOptions{}, ofDeliveries},
		{"QoS 0", keptSession, settings.SubscribeOptions{QoS: new(0)}, ofDeliveries},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			runConformance(t, mosquitto.Start(t, mosquitto.Config{Quiet: true}).Address(), tt.set, tt.o, tt.only)
		})
	}
}
