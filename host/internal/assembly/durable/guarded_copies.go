// SPDX-License-Identifier: Apache-2.0

package durable

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/longshore-go/longshore/host/internal/store/copies"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/pluginapi"
)

// guardedBatches turns the panics of a store of copies into errors, and records the calls.
type guardedBatches struct {
	store copies.Journal
	calls *calls
}

func (g guardedBatches) Write(ctx context.Context, b journaltype.JournalBatch) ([]string, error) {
	return guardedQuery(g.calls.writeCopies, func() ([]string, error) { return g.store.Write(ctx, b) })
}

func (g guardedBatches) Claim(ctx context.Context, c journaltype.JournalClaim) ([]journaltype.JournalEntry, error) {
	entries, err := guardedQuery(g.calls.claimCopies, func() ([]journaltype.JournalEntry, error) { return g.store.Claim(ctx, c) })
	for i := range entries {
		entries[i].Copy = unpackOptions(entries[i].Copy)
	}
	return entries, err
}

func (g guardedBatches) Stats(ctx context.Context) ([]journaltype.JournalStats, error) {
	all, err := guardedQuery(g.calls.readCopies, func() ([]journaltype.JournalStats, error) { return g.store.Stats(ctx) })
	return slices.Clone(all), err // cloned, because the caller adds the named messages
}

// packedOptions is the Carry of a publish that was stored by a journal without fields for
// Copy.DedupID and Copy.Options. The host only reads this form.
type packedOptions struct {
	DedupID string `json:"dedup_id,omitempty"`
	Options []byte `json:"options,omitempty"`
	Carry   []byte `json:"carry,omitempty"` // the original Carry of a forwarded message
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
