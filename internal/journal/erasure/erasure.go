// SPDX-License-Identifier: Apache-2.0

// Package erasure defines how tools remove single rows, or parts of one, from a built-in journal.
package erasure

import (
	"context"
	"errors"
	"time"

	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// ErrBytesRemain is wrapped by the error of a [Store.Scrub] that could not finish.
var ErrBytesRemain = errors.New("deleted data may remain in the journal's files")

// ErasedReason replaces the reason of a replay that quoted personal data.
const ErasedReason = "(erased)"

// Row identifies a message to delete, in the version that the caller has just read.
type Row struct {
	ID string
	// The fields below identify one version of a dead letter, or of a scheduled message with a name.
	Message []byte    // the message column, or nil if it is damaged
	Due     time.Time // the scheduled message's due time
	Error   string    // the dead letter's error
}

// RowOf returns the Row that identifies this version of m.
func RowOf(m *stored.Message) Row {
	r := Row{ID: m.ID}
	switch m.Table {
	case stored.Named:
		r.Due = m.Entry.Due
		if m.Entry.Err == nil {
			r.Message = stored.AppendCopy(nil, &m.Entry.Copy)
		}
	case stored.Letters:
		r.Error = m.Letter.Error
		if m.Letter.Err == nil {
			r.Message = stored.LetterMessage(&m.Letter.Letter)
		}
	default:
	}
	return r
}

// Split describes how to move the pending publishes of a local retry into entries of their own.
type Split struct {
	ID     string
	Body   []byte                     // the retry's body, as the caller has just read it
	Rest   []byte                     // the new body, or nil to delete the retry
	Copies []journaltype.JournalEntry // the entries to add
}

// Traces selects the data that the journal keeps about messages outside their own rows.
type Traces struct {
	Mark   func(key string) bool      // reports whether to delete a crash mark
	Replay func(id, text string) bool // reports whether to clear a replay's reason or error
}

// Store is the interface that a journal implements to support erasure.
type Store interface {
	// Last returns the highest ID among the entries, and the last name of a scheduled message.
	Last(ctx context.Context) (entry int64, name string, err error)
	// Delete deletes rows in one transaction, and returns their IDs. It skips those that have
	// changed, and those that a host, a running replay or a transaction is using.
	Delete(ctx context.Context, t stored.Table, rows []Row) ([]string, error)
	// Split applies s in one transaction, and returns the IDs of the new copies. It changes nothing
	// and reports false if the retry has changed, or a host is using it.
	Split(ctx context.Context, s Split) (ids []string, done bool, err error)
	// ClearTraces removes the selected traces, and the errors of all replays that have ended.
	ClearTraces(ctx context.Context, t Traces) error
	// Scrub overwrites the remains of deleted rows in the database's files, if it can write to them.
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
