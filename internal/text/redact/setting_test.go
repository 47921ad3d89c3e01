// SPDX-License-Identifier: Apache-2.0

package redact_test

import (
	"testing"

	"github.com/longshore-go/longshore/internal/text/redact"
)

func TestSettingHidesWhatMayBeASecret(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"url", "nats://a:4222,tls://[::1]", "nats://a:4222,tls://[::1]"},
		{"url", "nats://s3cret@a", "nats://[redacted]@a"},
		{"url", "s3cret@a:4222", "[redacted]@a:4222"},
		{"url", "ann@a/mqtt?token=s3cret", "[redacted]@a/mqtt?[redacted]"},
		{"pattern", "orders?", "orders?"},
		{"url", "ann:s3c://r@t@a", "[redacted]@a"},
		{"url", "nats://a,nats://s3cret@b", "nats://[redacted]@b"},
		{"url", "wss://s3cret@a/mqtt?token=s3cret", "wss://[redacted]@a/mqtt?[redacted]"},
		{"url", "wss://a/mqtt?token=s3@cret", "wss://[redacted]"},
		{"bind", "ipc://@abstract", "ipc://@abstract"},
		{"token_file", "eyJhbGciOiJub25lIn0.e30.", "[redacted]"},
		{"client_assertion_file", "eyJhbGciOiJub25lIn0.e30.", "[redacted]"},
		{"nkey_file", "SUAS3CRET", "[redacted]"},
		{"tls_key", "LS0tLS1CRUdJTg==", "[redacted]"},
		{"tls_ca", "-----BEGIN PRIVATE KEY-----", "[redacted]"},
		{"tls_ca", "ca.pem", "ca.pem"},
		{"token_file", "", ""},
	} {
		if got := redact.Setting(c.name, c.value); got != c.want {
			t.Errorf("%s: %q is shown as %q, want %q", c.name, c.value, got, c.want)
		}
	}
}
