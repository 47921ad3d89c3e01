// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"encoding/json"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/host/internal/durable"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/pluginapi"
)

// resolveJournal finds out what j can do. j is not nil.
func resolveJournal(j Journal) durable.Journal {
	var batches copies.BatchJournal
	if b, ok := j.(BatchJournal); ok {
		batches = batchAdapter{b}
	}
	return durable.Resolve(j, journalAdapter{j}, batches)
}

// journalAdapter implements copies.Journal.
type journalAdapter struct{ journal Journal }

func (a journalAdapter) Store(ctx context.Context, r *copies.Record) (string, error) {
	return durable.Query(func() (string, error) { return a.journal.Store(ctx, packOptions(toCopy(r)), max(time.Until(r.Due), 0)) })
}

func (a journalAdapter) Forget(ctx context.Context, id string) error {
	return durable.Call(func() error { return a.journal.Forget(ctx, id) })
}

func (a journalAdapter) Park(ctx context.Context, r *copies.Record, reason string) error {
	return durable.Call(func() error { return a.journal.Park(ctx, packOptions(toCopy(r)), r.ID, reason) })
}

func (a journalAdapter) Due(ctx context.Context, n int) ([]*copies.Record, error) {
	rows, err := durable.Query(func() ([]Row, error) { return a.journal.Due(ctx, n) })
	records := make([]*copies.Record, len(rows))
	for i, row := range rows {
		row.Copy.Message = row.Copy.Message.Clone()
		records[i] = toRecord(row.ID, row.Copy, time.Now().Add(row.Delay))
	}
	return records, err
}

// batchAdapter implements copies.BatchJournal.
type batchAdapter struct{ journal BatchJournal }

func (a batchAdapter) Write(ctx context.Context, add, reschedule []copies.Entry, remove []string, dead []dlq.Letter) ([]string, error) {
	return durable.Query(func() ([]string, error) {
		return a.journal.Write(ctx, JournalBatch{Add: toEntries(add), Reschedule: toEntries(reschedule), Remove: remove, DeadLetters: dead})
	})
}

func (a batchAdapter) Claim(ctx context.Context, c copies.Claim) ([]*copies.Record, error) {
	entries, err := durable.Query(func() ([]JournalEntry, error) { return a.journal.Claim(ctx, JournalClaim(c)) })
	records := make([]*copies.Record, len(entries))
	for i, e := range entries {
		r := toRecord(e.ID, e.Copy, e.Due)
		r.Key, r.Attempt, r.Failures, r.Reason = e.Key, e.Attempt, e.Failures, e.Reason
		records[i] = r
	}
	return records, err
}

func (a batchAdapter) Stats(ctx context.Context) ([]copies.Stats, error) {
	all, err := durable.Query(func() ([]JournalStats, error) { return a.journal.Stats(ctx) })
	stats := make([]copies.Stats, len(all))
	for i, s := range all {
		stats[i] = copies.Stats(s)
	}
	return stats, err
}

func toEntries(from []copies.Entry) []JournalEntry {
	entries := make([]JournalEntry, len(from))
	for i, e := range from {
		r := e.Record
		entries[i] = JournalEntry{ID: r.ID, Copy: toCopy(r), Due: e.Due, Key: r.Key, Attempt: r.Attempt, Failures: e.Failures, Reason: e.Reason}
	}
	return entries
}

func toCopy(r *copies.Record) Copy {
	return Copy{
		To: r.Destination(), Message: r.Out.Message, Purpose: pluginapi.Purpose(r.Out.Purpose), Carry: r.Out.Carry,
		Endpoint: r.Sender.Endpoint, Subscription: r.Sender.Subscription, DedupID: r.Out.DedupID, Options: r.Out.Options, History: r.History,
	}
}

func toRecord(id string, c Copy, due time.Time) *copies.Record {
	c = unpackOptions(c)
	c.Message.Name = c.To.Name
	return &copies.Record{
		ID: id, Due: due, Sender: &copies.Sender{Endpoint: c.Endpoint, Subscription: c.Subscription}, Endpoint: c.To.Endpoint,
		Out: frame.Outgoing{Message: c.Message, Purpose: uint8(c.Purpose), Carry: c.Carry, DedupID: c.DedupID, Options: c.Options},
	}
}

// packedOptions is stored in Copy.Carry, because an older Journal implementation may not
// save Copy.DedupID and Copy.Options.
type packedOptions struct {
	DedupID string `json:"dedup_id,omitempty"`
	Options []byte `json:"options,omitempty"`
	Carry   []byte `json:"carry,omitempty"` // of a forward
}

func packOptions(c Copy) Copy {
	if c.Purpose == pluginapi.PurposeApplication && (c.DedupID != "" || len(c.Options) > 0) {
		c.Carry, _ = json.Marshal(packedOptions{c.DedupID, c.Options, c.Carry}) // strings and bytes always encode
	}
	return c
}

func unpackOptions(c Copy) Copy {
	if c.Purpose != pluginapi.PurposeApplication || len(c.Carry) == 0 {
		return c
	}
	var p packedOptions
	if json.Unmarshal(c.Carry, &p) == nil && (p.DedupID != "" || len(p.Options) > 0) {
		c.Carry, c.DedupID, c.Options = p.Carry, p.DedupID, p.Options
	}
	return c
}
