// SPDX-License-Identifier: Apache-2.0

// Package identity lets a tool use a service's endpoint while the service is running.
package identity

import "time"

// Remove deletes the settings with which a second client would disturb the service, such as
// its MQTT client ID. If the transport has a connect timeout, Remove sets it to timeout.
func Remove(transport string, settings map[string]any, timeout time.Duration) {
	switch transport {
	case "file":
		delete(settings, "end_with_eos") // an end-of-stream marker would end the service's subscriptions
	case "mqtt":
		for _, name := range []string{"client_id", "clean_start", "session_expiry", "will"} {
			delete(settings, name)
		}
		settings["connect_timeout"] = timeout.String()
	case "pulsar":
		delete(settings, "producer_name")
		settings["connect_timeout"] = timeout.String()
	}
}
