// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/longshore-go/longshore/plugins/internal/userinfo"
)

// URL is a server address. Printing or logging it hides any user information; string(u) is
// the full value.
type URL string

// String returns the URL with everything between the scheme and the last @ masked.
func (u URL) String() string {
	return userinfo.Redact(string(u), "pulsar", "pulsar+ssl", "http", "https")
}

// GoString returns what String returns.
func (u URL) GoString() string { return u.String() }

// Format writes what String returns, whatever the verb.
func (u URL) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, u.String()) }

// LogValue returns what String returns.
func (u URL) LogValue() slog.Value { return slog.StringValue(u.String()) }
