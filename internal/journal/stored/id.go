// SPDX-License-Identifier: Apache-2.0

package stored

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Table is a part of a journal, or the queues at the brokers. Each table has its own IDs. Within the
// journal, a message only ever moves to a table that is later in the list below.
type Table int

// The tables.
const (
	Outbox  Table = iota
	Named         // scheduled messages with a name
	Queued        // messages at a broker
	Entries       // retries, and scheduled messages without a name
	Letters
)

const (
	// OutboxPrefix begins the ID of an outbox message. Retries and outbox messages are numbered
	// separately, so a bare number could select the wrong one.
	OutboxPrefix = "outbox-"
	namedPrefix  = "name:"
	queuedPrefix = "queue:"
)

// TableOf returns the table that an entry's ID refers to.
func TableOf(id string) Table {
	switch {
	case strings.HasPrefix(id, OutboxPrefix):
		return Outbox
	case strings.HasPrefix(id, namedPrefix):
		return Named
	case strings.HasPrefix(id, queuedPrefix):
		return Queued
	default:
		return Entries
	}
}

// OutboxID returns the ID of the outbox message with a row number.
func OutboxID(row int64) string { return OutboxPrefix + FormatID(row) }

// OutboxRow reverses OutboxID. It returns 0, which no message has, for any other string.
func OutboxRow(id string) int64 {
	if TableOf(id) != Outbox {
		return 0
	}
	return ParseID(id[len(OutboxPrefix):])
}

// NamedID returns the ID of the scheduled message with a name, such as name:reminder-17.
func NamedID(name string) string { return namedPrefix + name }

// NameOf reverses NamedID. It returns "" for any other string.
func NameOf(id string) string {
	if TableOf(id) != Named {
		return ""
	}
	return id[len(namedPrefix):]
}

// Nanos returns Unix nanoseconds. Unlike UnixNano it saturates, so that a huge delay does
// not wrap into the past.
func Nanos(t time.Time) int64 { return int64(t.Sub(time.Unix(0, 0))) }

// FormatID returns the public form of a row ID.
func FormatID(id int64) string { return strconv.FormatInt(id, 10) }

// ParseID parses a row ID. For an invalid string it returns 0, which no entry has.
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

// MarkPrefix returns the prefix of a subscription's keys in the inbox. It is stored, so it must not change.
func MarkPrefix(endpoint, subscription string) []byte {
	return slices.Clip(fmt.Appendf(nil, "%q %q ", endpoint, subscription))
}

// IDMark returns the inbox key for a message ID. It is stored, so it must not change.
func IDMark(prefix []byte, id string) []byte { return fmt.Appendf(prefix, "id %s", id) }
