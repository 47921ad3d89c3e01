// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"strconv"
	"time"
)

// Nanos returns Unix nanoseconds. Unlike UnixNano it saturates, so that a huge delay does
// not wrap into the past.
func Nanos(t time.Time) int64 { return int64(t.Sub(time.Unix(0, 0))) }

// FormatID returns the public form of a row ID.
func FormatID(id int64) string { return strconv.FormatInt(id, 10) }

// ParseID returns 0, which no entry has, for a string that is not an ID.
func ParseID(s string) int64 {
	id, err := strconv.ParseInt(s, 10, 64)
	if err != nil || s[0] < '1' {
		return 0
	}
	return id
}

// ParseIDs applies ParseID to each string.
func ParseIDs(ids []string) []int64 {
	numbers := make([]int64, len(ids))
	for i, id := range ids {
		numbers[i] = ParseID(id)
	}
	return numbers
}
