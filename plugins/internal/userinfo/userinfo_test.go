// SPDX-License-Identifier: Apache-2.0

package userinfo_test

import (
	"testing"

	"github.com/longshore-go/longshore/plugins/internal/userinfo"
)

func TestRedactHidesEveryLogin(t *testing.T) {
	for _, tt := range []struct{ name, url, want string }{
		{"empty", "", ""},
		{"no login", "nats://a:4222/x,tls://[::1]:4222", "nats://a:4222/x,tls://[::1]:4222"},
		{"no login and no scheme", "a:4222", "a:4222"},
		{"only a scheme's name", "nats", "nats"},
		{"password", "nats://ann:hunter2@a:4222/x", "nats://[redacted]@a:4222/x"},
		{"query", "nats://a/x?token=hunter2", "nats://a/x?[redacted]"},
		{"query with an @", "nats://a/x?token=hun@ter2", "nats://[redacted]"},
		{"token as the user name", "tls://hunter2@a", "tls://[redacted]@a"},
		{"empty login", "nats://@a", "nats://[redacted]@a"},
		{"list with a login in each URL", "nats://ann:hunter2@a,nats://bob:hunter3@b", "nats://[redacted]@b"},
		{"list with a login in the first URL", "nats://hunter2@a,nats://b", "nats://[redacted]@a,nats://b"},
		{"list with a login in the last URL", "nats://a,nats://hunter2@b", "nats://[redacted]@b"},
		{"no scheme", "ann:hunter2@a", "[redacted]@a"},
		{"no scheme in the first URL", "ann:hunter2@a,nats://b", "[redacted]@a,nats://b"},
		{"unknown scheme", "hun://ter2@a", "[redacted]@a"},
		{"unescaped characters in the password", "nats://ann:h@u/nt#e,r %2://x@a", "nats://[redacted]@a"},
		{"no scheme and :// in the password", "ann:hun://ter2@a", "[redacted]@a"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := userinfo.Redact(tt.url, "nats", "tls"); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
