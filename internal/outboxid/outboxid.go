// SPDX-License-Identifier: Apache-2.0

// Package outboxid formats and parses the IDs under which operators see outbox messages.
package outboxid

import (
	"strconv"
	"strings"
)

// Prefix begins the ID of an outbox message. Retries and outbox messages are numbered separately,
// so a bare number could select the wrong one.
const Prefix = "outbox-"

// Format returns the ID of the outbox message with a row number.
func Format(row int64) string { return Prefix + strconv.FormatInt(row, 10) }

// Parse is the inverse of Format. It reports false for any other string.
func Parse(id string) (row int64, ok bool) {
	row, err := strconv.ParseInt(strings.TrimPrefix(id, Prefix), 10, 64)
	if err != nil || row < 1 || Format(row) != id {
		return 0, false
	}
	return row, true
}
