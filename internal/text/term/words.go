// SPDX-License-Identifier: Apache-2.0

package term

import (
	"strconv"
	"strings"
	"time"
)

// EscapeUnprintable escapes control characters, so that a name cannot inject terminal escape
// sequences.
func EscapeUnprintable(s string) string {
	var b strings.Builder
	for _, r := range s {
		if strconv.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// ShortName escapes a name and cuts out the middle of a long one. It keeps both ends,
// because that is where topic names tend to differ.
func ShortName(name string) string {
	const keep, ellipsis = 24, "..."
	r := []rune(EscapeUnprintable(name))
	if len(r) <= 2*keep+len(ellipsis) {
		return string(r)
	}
	return string(r[:keep]) + ellipsis + string(r[len(r)-keep:])
}

// ShortDuration formats d without trailing zero units: 10m instead of 10m0s.
func ShortDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// Capitalize turns the first letter of a nonempty ASCII string to upper case.
func Capitalize(s string) string { return strings.ToUpper(s[:1]) + s[1:] }
