// SPDX-License-Identifier: Apache-2.0

package outboxadmin

import (
	"strconv"
	"strings"
)

// IDPrefix begins the ID of an outbox message. Retries and outbox messages are numbered separately,
// so a bare number could select the wrong one.
const IDPrefix = "outbox-"

// FormatID returns the ID under which operators see the outbox message with a row number.
func FormatID(row int64) string { return IDPrefix + strconv.FormatInt(row, 10) }

// ParseID is the inverse of FormatID. It reports false for any other string.
func ParseID(id string) (row int64, ok bool) {
	row, err := strconv.ParseInt(strings.TrimPrefix(id, IDPrefix), 10, 64)
	if err != nil || row < 1 || FormatID(row) != id {
		return 0, false
	}
	return row, true
}
