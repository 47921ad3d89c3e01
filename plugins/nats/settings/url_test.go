// SPDX-License-Identifier: Apache-2.0

package settings_test

import (
	"fmt"
	"testing"

	"github.com/longshore-go/longshore/plugins/nats/settings"
)

func TestURLHidesLogins(t *testing.T) {
	for url, want := range map[settings.URL]string{
		"nats://a:4222,nats://b":         "nats://a:4222,nats://b",
		"tls://token@a":                  "tls://[redacted]@a",
		"nats://u:p@a,nats://u:p@b:4222": "nats://[redacted]@b:4222",
		"u:p://x@a":                      "[redacted]@a",
	} {
		for _, verb := range []string{"%v", "%s", "%#v"} {
			if got := fmt.Sprintf(verb, url); got != want {
				t.Errorf("%s: got %s, want %s", verb, got, want)
			}
		}
	}
}
