// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/longshore-go/longshore/plugins/internal/userinfo"
)

// URL is a comma-separated list of servers. Printing or logging it hides any user information;
// string(u) is the full value.
type URL string

// String returns the URL with everything between the first scheme and the last @ masked. A NATS
// token takes the place of the user name, so masking only passwords would reveal it.
func (u URL) String() string { return userinfo.Redact(string(u), "nats", "tls") }

// Format writes what String returns, whatever the verb.
func (u URL) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, u.String()) }

// LogValue returns what String returns.
func (u URL) LogValue() slog.Value { return slog.StringValue(u.String()) }
