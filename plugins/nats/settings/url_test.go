// SPDX-License-Identifier: Apache-2.0

package settings_test

import (
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/plugins/nats/settings"
)

func TestURLHidesLogins(t *testing.T) {
	for url, want := range map[settings.URL]string{
		"nats://ann:hunter2@a": "nats://[redacted]@a",
		"tls://token@a":        "tls://[redacted]@a",
	} {
		for _, verb := range []string{"%v", "%s", "%#v"} {
			if got := fmt.Sprintf(verb, url); got != want {
				t.Errorf("%s: got %s, want %s", verb, got, want)
			}
		}
	}
}
