// SPDX-License-Identifier: Apache-2.0

package term

import (
	"strconv"
	"strings"
)

// Escape makes untrusted text safe to print on one line. Control characters, backslashes
// and invalid UTF-8 become Go escapes. Text beyond limit characters becomes "...".
func Escape(text string, limit int) string {
	for i := range text {
		limit--
		if limit < 0 {
			text = text[:i] + "..."
			break
		}
	}
	quoted := strconv.Quote(text)
	return strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`) // leave quotes unescaped, so that JSON stays readable
}
