// SPDX-License-Identifier: Apache-2.0

package journaltype

import (
	"time"

	"github.com/longshore-go/longshore/host/dlq"
)

// JournalEntry is a message that a [Journal] holds until it is published.
type JournalEntry struct {
	ID   string
	Copy Copy
	Due  time.Time
	// Key, if not empty, identifies the delivery and attempt that the copy was made for.
	Key string
	// Attempt is the number of the handler attempt that failed, or 0.
	Attempt uint64
	// Failures counts the times that publishing failed, and Reason is the last error. An
	// entry with failures is called parked.
	Failures int
	Reason   string
}

// JournalBatch is a group of writes, applied in the order of the fields. An ID that does
// not exist is ignored.
type JournalBatch struct {
	// Add inserts entries. If one with the same non-empty Key exists, it stays unchanged
	// and its ID is returned.
	Add []JournalEntry
	// Reschedule sets Due, Failures and Reason by ID, and ends the entry's lease.
	Reschedule []JournalEntry
	// Remove deletes entries by ID.
	Remove []string
	// DeadLetters inserts dead letters, except those whose non-empty Key is already stored.
	DeadLetters []dlq.Letter
}

// JournalClaim selects the entries for [Journal.Claim].
type JournalClaim struct {
	Endpoint string // the destination's endpoint
	Now      time.Time
	Lease    time.Duration
	// Messages is the maximum number of entries to return. Claim also stops adding
	// entries once their messages total at least Bytes.
	Messages int
	Bytes    int64
}

// JournalStats describes the entries for one destination endpoint.
type JournalStats struct {
	Endpoint string
	Waiting  int // the number of entries without failures, leased or not, except those counted in Scheduled
	Parked   int // the number of entries with failures, leased or not
	// NextDue is the earliest time at which Claim returns an entry.
	NextDue time.Time
	// Scheduled counts the entries without failures whose Copy has no Subscription. The application
	// has published them with a delay. A journal may count them in Waiting instead.
	Scheduled int
}
