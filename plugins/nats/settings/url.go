// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// URL is a comma-separated list of servers. Printing or logging it hides any user information;
// string(u) is the full value.
type URL string

// String returns the URL with everything between the first scheme and the last @ masked. A NATS
// token takes the place of the user name, so masking only passwords would reveal it.
func (u URL) String() string {
	text := string(u)
	at := strings.LastIndexByte(text, '@')
	if at < 0 {
		return text
	}
	masked := core.NewSecret("x").String() + text[at:]
	if scheme, _, _ := strings.Cut(text, "://"); scheme == "nats" || scheme == "tls" {
		return scheme + "://" + masked
	}
	return masked
}

// Format writes what String returns, whatever the verb.
func (u URL) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, u.String()) }

// LogValue returns what String returns.
func (u URL) LogValue() slog.Value { return slog.StringValue(u.String()) }
