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

// ErrBytesRemain is wrapped by the error of a [Store.Scrub] that something has kept from finishing.
var ErrBytesRemain = errors.New("deleted data may remain in the journal's files")

// ErasedReason replaces the reason of a replay that quoted personal data.
const ErasedReason = "(erased)"

// Row is a message to delete, as it has just been read.
type Row struct {
	ID string
	// The fields below identify one version of a named message or a dead letter.
	Message []byte    // the column, or nil if it is damaged
	Due     time.Time // of a named message
	Error   string    // of a dead letter
}

// RowOf returns the version of a message that was read.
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

// Split takes publishes out of a local retry.
type Split struct {
	ID     string
	Body   []byte                     // as it has just been read
	Rest   []byte                     // the new body, or nil to delete the retry
	Copies []journaltype.JournalEntry // to add
}

// Traces selects what the journal has recorded about messages, outside their own rows.
type Traces struct {
	Mark   func(key string) bool      // reports whether to delete a crash mark
	Replay func(id, text string) bool // reports whether to clear a replay's reason or error
}

// Store is a journal's part of an erasure.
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
