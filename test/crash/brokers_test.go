// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"

	"github.com/longshore-go/longshore/internal/testkit/mosquitto"
)

func TestGuaranteesHoldOnMQTT(t *testing.T) {
	testGuarantees(t, func(t *testing.T) source {
		url := mosquitto.Start(t, mosquitto.Config{Quiet: true, DefaultLimits: true, Lines: []string{"set_tcp_nodelay true"}}).URL()
		return source{
			Plugin:   plugin(t, "mqtt"),
			Settings: object{"url": url, "client_id": "service", "clean_start": false, "session_expiry": "1h"},
			sender:   object{"url": url, "client_id": "sender"},
			// The default of max_queued_messages.
			queueLimit: 1000,
		}
	})
}

func TestGuaranteesHoldOnPulsar(t *testing.T) {
	settings := object{"url": pulsar.Broker(t).URL()}
	testGuarantees(t, func(t *testing.T) source {
		return source{
			Plugin:         plugin(t, "pulsar"),
			Settings:       settings,
			Options:        object{"subscription": "service", "type": "shared"},
			OrderedOptions: object{"subscription": "service", "type": "failover"},
			sender:         settings,
		}
	})
}
