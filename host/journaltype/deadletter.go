// SPDX-License-Identifier: Apache-2.0

package journaltype

import (
	"time"

	"github.com/longshore-go/longshore/host/dlq"
)

// DeadLetter is a stored dead letter, as an [Inspector] reports it.
type DeadLetter struct {
	dlq.Letter
	Group  string // the ID of its [DeadLetterGroup]
	Replay string // the ID of the running replay that it is in, if any
	Err    error  // set if the stored message is damaged
	// HeldKey is the ordering key that the letter holds under host.HoldOnDeadLetter, if any.
	// Held is the number of later messages that wait for that key.
	HeldKey string
	Held    int
}

// DeadLetterFilter selects the dead letters that match all of its non-empty fields. The
// zero value selects all of them.
type DeadLetterFilter struct {
	IDs          []string // unknown IDs match nothing
	Group        string   // the ID of a [DeadLetterGroup]
	Endpoint     string
	Subscription string
	MessageID    string
	Error        string // a substring of the latest error, case-sensitive
	// Text is a case-sensitive substring of the latest error, a header's name or value, or
	// the payload. It also matches the original of an edited letter. The values of headers
	// that may hold credentials are not searched.
	Text         string
	Since, Until time.Time // stored at or after Since, and before Until
}

// DeadLetterGroup counts the dead letters of one subscription whose errors differ only in
// numbers, IDs and quoted strings.
type DeadLetterGroup struct {
	ID           string    `json:"id"`
	Endpoint     string    `json:"endpoint"`
	Subscription string    `json:"subscription"`
	Pattern      string    `json:"pattern"` // the error, with * for each number, ID or quoted string
	Example      string    `json:"example"` // the error of the newest letter
	Count        int       `json:"count"`
	First        time.Time `json:"first"`
	Last         time.Time `json:"last"` // no letter in the group is newer
}

// Page selects a part of a list.
type Page struct {
	After       string // the last ID of the previous page; empty for the first page
	Limit       int
	NewestFirst bool
}
