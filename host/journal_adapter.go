// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/copies"
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/internal/guard"
	"github.com/longshore-go/longshore/internal/wire/frame"
	"github.com/longshore-go/longshore/pluginapi"
)

// newStore returns the scheduler's store, or nil without a journal.
func (r *run) newStore() copies.Store {
	switch j := r.opts.journal.(type) {
	case nil:
		return nil
	case BatchJournal:
		o := copies.BatchOptions{
			Journal: batchAdapter{j}, Logger: r.log, PublishTimeout: r.opts.publishLimit,
			Configured: func(endpoint string) bool {
				return r.byName[endpoint] != nil && !r.byName[endpoint].isPermanentlyLost()
			},
		}
		if r.shared != nil {
			o.NewKey = shared.NewKeys()
		}
		return copies.NewBatchStore(o)
	default:
		return copies.NewWriteThrough(journalAdapter{j}, r.log)
	}
}

// journalAdapter implements copies.Journal.
type journalAdapter struct{ journal Journal }

func (a journalAdapter) Store(ctx context.Context, r *copies.Record) (string, error) {
	return callJournal(func() (string, error) { return a.journal.Store(ctx, packOptions(toCopy(r)), max(time.Until(r.Due), 0)) })
}

func (a journalAdapter) Forget(ctx context.Context, id string) error {
	_, err := callJournal(func() (any, error) { return nil, a.journal.Forget(ctx, id) })
	return err
}

func (a journalAdapter) Park(ctx context.Context, r *copies.Record, reason string) error {
	_, err := callJournal(func() (any, error) { return nil, a.journal.Park(ctx, packOptions(toCopy(r)), r.ID, reason) })
	return err
}

func (a journalAdapter) Due(ctx context.Context, n int) ([]*copies.Record, error) {
	rows, err := callJournal(func() ([]Row, error) { return a.journal.Due(ctx, n) })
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
	return callJournal(func() ([]string, error) {
		return a.journal.Write(ctx, JournalBatch{Add: toEntries(add), Reschedule: toEntries(reschedule), Remove: remove, DeadLetters: dead})
	})
}

func (a batchAdapter) Claim(ctx context.Context, c copies.Claim) ([]*copies.Record, error) {
	entries, err := callJournal(func() ([]JournalEntry, error) { return a.journal.Claim(ctx, JournalClaim(c)) })
	records := make([]*copies.Record, len(entries))
	for i, e := range entries {
		r := toRecord(e.ID, e.Copy, e.Due)
		r.Key, r.Attempt, r.Failures, r.Reason = e.Key, e.Attempt, e.Failures, e.Reason
		records[i] = r
	}
	return records, err
}

func (a batchAdapter) Stats(ctx context.Context) ([]copies.Stats, error) {
	all, err := callJournal(func() ([]JournalStats, error) { return a.journal.Stats(ctx) })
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

// callJournal runs user code on its own goroutine, so that a panic or runtime.Goexit
// becomes an error.
func callJournal[T any](f func() (T, error)) (result T, err error) {
	err = errors.New("journal ended its goroutine with runtime.Goexit")
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if v := recover(); v != nil {
				err = fmt.Errorf("journal panicked: %v", v)
			}
		}()
		result, err = f()
		err = guard.Printable(err)
	}()
	<-done
	return result, err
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
