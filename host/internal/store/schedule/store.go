// SPDX-License-Identifier: Apache-2.0

// Package schedule keeps the messages that have a name, by which they can be replaced or cancelled.
//
// They are stored apart from the journal's copies. When one is due and its endpoint can publish, a claim
// turns it into a copy, in one transaction. From then on it has no name and is published like any
// copy. A cancel therefore either finds the message, which is then never sent, or finds nothing.
// A failed publish does not restore the name, because a cancel may already have reported that it
// was too late.
package schedule

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// ErrLocked means that a write has changed nothing, because a transaction has locked one of its names.
var ErrLocked = errors.New("an open transaction has scheduled or cancelled the same name: end that transaction, or use it for this call")

// Store is a journal's named messages. It is safe for concurrent use.
type Store interface {
	// Write applies changes in order, atomically and durably. For each cancel, it reports whether
	// a message was waiting. It returns ErrLocked instead of waiting for long.
	Write(ctx context.Context, changes []Change) (found []bool, err error)
	// NextDue returns the earliest due time of each of the endpoints that has messages.
	NextDue(ctx context.Context, endpoints []string) (map[string]time.Time, error)
	// Claim durably turns due messages into leased copies, earliest first. It skips locked ones.
	Claim(ctx context.Context, c journaltype.JournalClaim) ([]journaltype.JournalEntry, error)
	// Count returns the number of messages for each endpoint. It may read them all.
	Count(ctx context.Context) (map[string]int, error)
}

// Change stores a message under a name, replacing any message with that name.
type Change struct {
	Name    string
	Message *stored.Outgoing // nil to cancel
}
