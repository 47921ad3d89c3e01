// SPDX-License-Identifier: Apache-2.0

package config

import (
	"strings"
	"testing"
)

func TestWarningNamesTheStatusesThat4xxOmits(t *testing.T) {
	for _, tt := range []struct{ onStatus, policy, want string }{
		{"4xx: drop", "", "on_status.4xx: does not apply to 401, 403, 407, 408 or 429, so such a response is retried; " +
			"give each its own outcome, as in 401: drop or 401: retry"},
		{"4xx: dead_letter, 401: retry, 403: drop", "max_attempts: 3", "to 404, 407, 408 or 429,"},
		{"4xx: fail_fast", "max_attempts: 3", "to 408 or 429,"},
		{"4xx: fail_fast, 408: retry, 429: retry", "", ""},
		{"4xx: retry", "", ""},
		{"409: ack, 5xx: drop", "", ""},
	} {
		f, err := sub("http: {url: 'http://h', on_status: {" + tt.onStatus + "}} # no exec\n    " + tt.policy).parse()
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(f.Warnings(), "\n"); !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", tt.onStatus, got, tt.want)
		}
	}
}
