// SPDX-License-Identifier: Apache-2.0

package settings_test

import (
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/plugins/rabbitmq/settings"
)

func TestURLHidesLogins(t *testing.T) {
	for url, want := range map[settings.URL]string{
		"amqp://ann:hunter2@a": "amqp://[redacted]@a",
		"amqps://ann@a":        "amqps://[redacted]@a",
	} {
		for _, verb := range []string{"%v", "%s", "%#v"} {
			if got := fmt.Sprintf(verb, url); got != want {
				t.Errorf("%s: got %s, want %s", verb, got, want)
			}
		}
	}
}
