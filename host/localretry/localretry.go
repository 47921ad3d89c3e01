// SPDX-License-Identifier: Apache-2.0

// Package localretry defines what a journal must implement to keep local retries: failed
// messages that return to their own subscription without being published. Package journal
// implements it on SQLite.
//
// # Messages that crash the host
//
// After a crash, the host stores a mark for each suspected message while its handler runs. A
// message that was marked during two crashes runs alone, after waiting up to five minutes for other
// handlers. It is dead-lettered if the host crashes again, and cleared if its handler returns.
//
// For 15 minutes after a crash, the suspects are the first 1,024 messages of each subscription or
// partition, and all that the broker counts as redelivered. A graceful restart ends the search. A
// message that is over its attempt limit is always a suspect.
//
// Replicas start to look for suspects once another replica has been silent for three seconds. That
// replica's messages can reach them sooner, so they always mark redeliveries from a RabbitMQ quorum queue.
// They also mark messages for about two seconds after startup and after a Kafka partition is assigned.
// Pulsar and RabbitMQ's classic queues do not count such redeliveries, so there each replica can crash
// before a crash is counted.
package localretry

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/dlq"
)

// Store is the part of a host.Journal that keeps local retries. It must be safe for concurrent
// use. Arguments are valid only until a method returns, and the host keeps the returned memory.
//
// The entries of one subscription with the same non-empty OrderKey form a line, in the order
// they were added. An entry that is not first in its line is held: it is not due, whatever
// its Due says.
//
// A store may also group the entries by [Entry].Awaits, so that the host need not read them during
// an outage. It then reports each group in [Stats].Waits, and leaves its entries out of NextDue and
// of ordinary claims. A store that ignores Awaits gets these entries back every 30 seconds.
//
// Messages that wait only for a worker form such a group too. They are due at once.
type Store interface {
	// WriteLocal applies a batch atomically and durably. A batch that only removes or releases
	// entries need not survive a power failure, unless it removes the last entry of an OrderKey.
	// That batch and all earlier ones must survive, because the key's new messages then bypass the
	// store. An entry that came back would run after them.
	WriteLocal(ctx context.Context, b Batch) error
	// ClaimLocal returns due entries, earliest first, followed by held entries (see
	// [Claim].Followers). An entry is not returned again until it is rescheduled or
	// released, or the host that claimed it is gone.
	ClaimLocal(ctx context.Context, c Claim) ([]Entry, error)
	// LocalStats describes each subscription that has entries or held keys. The host calls it
	// after every batch and once a second, so it must not scan the entries.
	LocalStats(ctx context.Context) ([]Stats, error)
	// HeldKeys calls the callback once for every order key of a subscription, with the key's number of entries.
	// A dead letter that holds the key counts as one entry.
	HeldKeys(ctx context.Context, endpoint, subscription string, each func(key string, entries int)) error

	// CrashMarks returns the marks that SetCrashMark has left.
	CrashMarks(ctx context.Context) (map[string]int, error)
	// SetCrashMark stores a count under a key, or deletes the key if the count is 0. The change
	// must survive a crash of the process, but need not survive a power failure. The host uses
	// marks to find a message that crashes it.
	SetCrashMark(ctx context.Context, key string, count int) error
}

// Entry is a message that waits for its subscription's handler.
type Entry struct {
	ID           string // assigned by the store; never empty and never reused
	Endpoint     string
	Subscription string
	Message      core.Message
	Due          time.Time
	// Key is the entry's deduplication key. If not empty, it is the same for all redeliveries of the message.
	Key string
	// OrderKey, if not empty, orders the entry after earlier ones with the same key. It can contain any bytes.
	OrderKey string
	Attempts uint64        // the number of failed attempts; 0 if the message has only been held
	History  []dlq.Attempt // the known attempts, oldest first
	State    []byte        // opaque host data, to be returned unchanged
	// Awaits, if set, is the destination that must accept publishes before the entry can succeed.
	// Without a Name, it is the whole endpoint. ClaimLocal need not return it.
	Awaits core.Destination
	// Recovered means that the host that last claimed the entry crashed, possibly
	// because of this message. Only a store that replicas share sets it.
	Recovered bool
	// ClaimedID, if set in Batch.Add, asks the store to claim the entry in the transaction that adds it.
	// A store that does so writes the entry's ID there. A store may decline, and leave the string empty.
	ClaimedID *string `json:"-"`
}

// Batch is a group of writes. An ID that does not exist is ignored.
type Batch struct {
	// Add inserts entries in order, except those whose non-empty Key is already stored.
	Add []Entry
	// Reschedule sets Due, Attempts, History, State and Awaits by ID, and ends the claim. The
	// host fills in all fields of these entries. They keep their position among the
	// entries with their OrderKey.
	Reschedule []Entry
	// Release ends claims without changing the entries.
	Release []string
	// Remove deletes entries by ID. The next entry with the same OrderKey is then no longer held,
	// and is due at its own Due time.
	Remove []string
	// DeadLetters are applied before Add.
	DeadLetters []DeadLetter
}

// DeadLetter inserts a dead letter, unless its non-empty Key is already stored.
type DeadLetter struct {
	dlq.Letter
	// Replaces, if not empty, is the ID of an entry to remove.
	Replaces string
	// HoldKey, if not empty, is an OrderKey. The letter blocks the entries with that key
	// until the letter is deleted, for example by a successful replay.
	HoldKey string
}

// Claim selects the entries for [Store.ClaimLocal].
type Claim struct {
	Endpoint     string
	Subscription string
	Now          time.Time
	// Messages is the maximum number of due entries to return.
	Messages int
	// Followers is the maximum number of held entries to return as well, so that a backlog
	// on one OrderKey does not need a transaction for each message. Each follower must come
	// directly after a returned entry with its OrderKey, and its own Due time must have
	// passed. It must not be in a group other than Awaits. Followers are returned in
	// order. A store may return none.
	Followers int
	// Bytes limits the total size. ClaimLocal stops adding entries once their messages
	// total at least Bytes.
	Bytes int64
	// Awaits, if set, selects a group from [Stats].Waits instead of the due entries. The claim
	// returns those that are not held, in the order they were added, whatever their Due says.
	Awaits core.Destination
}

// Stats describes the entries of one subscription.
type Stats struct {
	Endpoint     string
	Subscription string
	Waiting      int // the number of entries, including claimed and held ones
	Held         int // the number of entries that wait behind another entry or a dead letter of their order key
	HeldKeys     int // the number of order keys, including those held only by a dead letter
	// NextDue is the earliest time at which ClaimLocal returns an entry, or zero if there is none.
	NextDue time.Time
	// Waits has the groups of entries with the same Awaits, sorted by endpoint and name. It is nil if
	// there are none, and a pointer so that Stats is comparable.
	Waits *[]Wait `json:",omitempty"`
}

// Wait describes a subscription's entries that have the same Awaits.
type Wait struct {
	Awaits  core.Destination
	Entries int  // the number of entries, including claimed and held ones
	Ready   bool // true if at least one of the entries can be claimed now
}
