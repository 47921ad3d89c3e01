// SPDX-License-Identifier: Apache-2.0

package settings

import (
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/longshore-go/longshore/core"
)

// URL is a broker address that hides its password when printed or logged. Convert it
// to a string to get the full text.
type URL string

// String returns the URL with its password redacted.
func (u URL) String() string {
	const scheme = "://"
	if s := string(u); strings.Contains(s, scheme) {
		return core.RedactURL(s)
	}
	return core.RedactURL(scheme + string(u))[len(scheme):]
}

// GoString is the same as String.
func (u URL) GoString() string { return u.String() }

// Format writes the redacted URL for every verb.
func (u URL) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, u.String()) }

// LogValue returns the redacted URL.
func (u URL) LogValue() slog.Value { return slog.StringValue(u.String()) }
