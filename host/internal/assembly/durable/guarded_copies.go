// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/pluginapi"
)

// guardedPlain turns the panics of a plain journal into errors.
type guardedPlain struct{ journal journaltype.Journal }

func (g guardedPlain) Store(ctx context.Context, c journaltype.Copy, delay time.Duration) (string, error) {
	return isolateQuery(func() (string, error) { return g.journal.Store(ctx, packOptions(c), delay) })
}

func (g guardedPlain) Forget(ctx context.Context, row string) error {
	return isolate(func() error { return g.journal.Forget(ctx, row) })
}

func (g guardedPlain) Park(ctx context.Context, c journaltype.Copy, row, reason string) error {
	return isolate(func() error { return g.journal.Park(ctx, packOptions(c), row, reason) })
}

func (g guardedPlain) Due(ctx context.Context, n int) ([]journaltype.Row, error) {
	rows, err := isolateQuery(func() ([]journaltype.Row, error) { return g.journal.Due(ctx, n) })
	rows = slices.Clone(rows) // the journal may reuse the memory of the rows
	for i := range rows {
		c := &rows[i].Copy
		*c = unpackOptions(*c)
		c.Message = c.Message.Clone()
	}
	return rows, err
}

// guardedBatches turns the panics of a store of copies into errors, and records the calls.
type guardedBatches struct {
	guardedPlain
	store journaltype.BatchJournal
	calls *calls
}

func (g guardedBatches) Write(ctx context.Context, b journaltype.JournalBatch) ([]string, error) {
	return guardedQuery(g.calls.writeCopies, func() ([]string, error) { return g.store.Write(ctx, b) })
}

func (g guardedBatches) Claim(ctx context.Context, c journaltype.JournalClaim) ([]journaltype.JournalEntry, error) {
	entries, err := guardedQuery(g.calls.claimCopies, func() ([]journaltype.JournalEntry, error) { return g.store.Claim(ctx, c) })
	for i := range entries {
		entries[i].Copy = unpackOptions(entries[i].Copy) // an earlier run may have stored the copy through the plain Journal interface
	}
	return entries, err
}

func (g guardedBatches) Stats(ctx context.Context) ([]journaltype.JournalStats, error) {
	all, err := guardedQuery(g.calls.readCopies, func() ([]journaltype.JournalStats, error) { return g.store.Stats(ctx) })
	return slices.Clone(all), err // cloned, because the caller adds the named messages
}

// packedOptions is stored in Copy.Carry, because an older Journal implementation may not
// save Copy.DedupID and Copy.Options.
type packedOptions struct {
	DedupID string `json:"dedup_id,omitempty"`
	Options []byte `json:"options,omitempty"`
	Carry   []byte `json:"carry,omitempty"` // the original Carry of a forwarded message
}

func packOptions(c journaltype.Copy) journaltype.Copy {
	if c.Purpose == pluginapi.PurposeApplication && (c.DedupID != "" || len(c.Options) > 0) {
		c.Carry, _ = json.Marshal(packedOptions{c.DedupID, c.Options, c.Carry}) // strings and bytes always encode
	}
	return c
}

func unpackOptions(c journaltype.Copy) journaltype.Copy {
	if c.Purpose != pluginapi.PurposeApplication || len(c.Carry) == 0 {
		return c
	}
	var p packedOptions
	if json.Unmarshal(c.Carry, &p) == nil && (p.DedupID != "" || len(p.Options) > 0) {
		c.Carry, c.DedupID, c.Options = p.Carry, p.DedupID, p.Options
	}
	return c
}
