// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/longshore-go/longshore/plugins/internal/userinfo"
)

// URL is a broker address that hides its login when printed or logged. Convert it
// to a string to get the full text.
type URL string

// String returns the URL with its login redacted. Some brokers take a token as the user name.
func (u URL) String() string {
	return userinfo.Redact(string(u), "mqtt", "mqtts", "tcp", "ssl", "tls", "ws", "wss")
}

// GoString is the same as String.
func (u URL) GoString() string { return u.String() }

// Format writes the redacted URL for every verb.
func (u URL) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, u.String()) }

// LogValue returns the redacted URL.
func (u URL) LogValue() slog.Value { return slog.StringValue(u.String()) }
