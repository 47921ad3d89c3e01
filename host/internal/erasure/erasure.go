// SPDX-License-Identifier: Apache-2.0

// Package erasure defines what package erase needs from a journal, beyond journal.Inspector.
package erasure

import (
	"context"
	"errors"
	"time"
)

// ErrBytesRemain is wrapped by the error of a [Store.Scrub] that something has kept from finishing.
var ErrBytesRemain = errors.New("deleted data may remain in the journal's files")

// ErasedReason replaces the reason of a replay that quoted personal data.
const ErasedReason = "(erased)"

// Table is a part of a journal. A message only ever moves to a later table.
type Table int

// The tables of a journal.
const (
	Outbox  Table = iota
	Named         // scheduled messages with a name
	Entries       // retries, and scheduled messages without a name
	Letters
)

// Row is a message to delete, as it has just been read.
type Row struct {
	ID string
	// The fields below identify one version of a named message or a dead letter.
	Message []byte    // the column, or nil if it is damaged
	Due     time.Time // of a named message
	Error   string    // of a dead letter
}

// Traces selects what the journal has recorded about messages, outside their own rows.
type Traces struct {
	Mark   func(key string) bool      // reports whether to delete a crash mark
	Replay func(id, text string) bool // reports whether to clear a replay's reason or error
}

// Journal is the optional interface of the built-in Inspectors.
type Journal interface{ Erasure() Store }

// Store is a journal's part of an erasure.
type Store interface {
	// Last returns the highest ID among the entries, and the last name of a scheduled message.
	Last(ctx context.Context) (entry int64, name string, err error)
	// LocalBodies returns the stored form of local retries, by ID. It has parts that an Inspector
	// leaves out, such as a handler's replies that are yet to be published.
	LocalBodies(ctx context.Context, ids []string) (map[string][]byte, error)
	// Delete deletes rows in one transaction, and returns their IDs. It skips those that have
	// changed, and those that a host, a running replay or a transaction is using.
	Delete(ctx context.Context, t Table, rows []Row) ([]string, error)
	// ClearTraces removes the selected traces, and the errors of all replays that have ended.
	ClearTraces(ctx context.Context, t Traces) error
	// Scrub overwrites what deleted rows have left in the database's files, if it can write to them.
	Scrub(ctx context.Context) error
}

// IDs returns the IDs of rows.
func IDs(rows []Row) []string {
	ids := make([]string, len(rows))
	for i := range rows {
		ids[i] = rows[i].ID
	}
	return ids
}
