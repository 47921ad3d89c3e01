// SPDX-License-Identifier: Apache-2.0

// Package retries reads a service's journal and formats it for longshore retries,
// longshore scheduled and longshore dlq.
//
// A [Store] opens the SQLite or PostgreSQL journal. Its methods return reports such as
// [Page] and [Detail], which encode as JSON and have a Text method for the terminal.
package retries

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"path/filepath"
	"slices"

	"github.com/longshore-go/longshore/cmd/longshore/internal/config"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/host/pgjournal"
	"github.com/longshore-go/longshore/internal/app/postgres"
	"github.com/longshore-go/longshore/internal/app/storage"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// batchSize limits the entries that one journal call reads or cancels.
const batchSize = stored.PageEntries

// Store is the journal of a service, which may be running.
type Store struct {
	*operator.Journal
	io.Closer
	// Placeholder replaces the journal argument in suggested commands. It is empty or starts with a space.
	Placeholder string

	file *config.File // the service file, or nil if there is none
	// hasRunningReplicas is set if replicas are running on a shared journal. They may
	// use a service file with other endpoints and subscriptions, so no entry is
	// reported as orphaned.
	hasRunningReplicas bool
}

// Open opens a journal. It never creates or migrates one. f is the service file, or nil.
func Open(ctx context.Context, c storage.Config, f *config.File) (*Store, error) {
	if c.Postgres != "" {
		return openPostgres(ctx, c, f)
	}
	path := c.Path
	admin, err := journal.OpenAdmin(path)
	if errors.Is(err, fs.ErrNotExist) {
		fix := "start the service to create it"
		if abs, err := filepath.Abs(path); err == nil && !filepath.IsAbs(path) {
			path, fix = abs, "run this command in the service's working directory, or "+fix
		}
		return nil, fmt.Errorf("there is no journal at %s: %s", path, fix)
	}
	if err != nil {
		return nil, err
	}
	return &Store{Journal: operator.Of(admin), Closer: admin, file: f}, nil
}

func openPostgres(ctx context.Context, c storage.Config, f *config.File) (*Store, error) {
	j, err := postgres.Open(ctx, c.WithoutMigration())
	if errors.Is(err, pgjournal.ErrNeedsMigration) && c.Migrate {
		return nil, fmt.Errorf("%w, or start the service", err)
	}
	if err != nil {
		return nil, err
	}
	s := &Store{Journal: operator.Of(j.Admin()), Closer: j, file: f}
	if s.hasRunningReplicas, err = s.HostRunning(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Page returns up to limit matching retries after afterID.
func (s *Store) Page(ctx context.Context, f journal.Filter, afterID string, limit int) (p Page, err error) {
	p.Retries, p.NextAfter, err = s.summarize(s.entries(ctx, f, afterID, min(limit+1, batchSize)), limit)
	if err != nil {
		return p, err
	}
	p.Totals = []Total{}
	stats, err := s.Stats(ctx)
	for _, t := range stats {
		if t.Waiting+t.Parked > 0 {
			p.Totals = append(p.Totals, Total{t.Endpoint, t.Waiting, t.Parked, s.lacksEndpoint(t.Endpoint)})
		}
	}
	p.Scheduled = countScheduled(stats, "")
	if err == nil && leavesOutScheduled(f) {
		p.leftOut, err = s.countLeftOut(ctx, f, stats)
	}
	if err == nil {
		p.noun, err = s.Noun(ctx, f)
	}
	if err == nil {
		p.LocalTotals, err = s.localTotals(ctx)
	}
	if err == nil {
		p.HeldKeys, err = s.heldKeys(ctx, f, max(limit, shownKeys+1))
	}
	if err == nil {
		p.Outbox, err = s.outboxTotals(ctx)
	}
	if err == nil {
		p.Failing, err = s.failingHandlers(ctx)
	}
	return p, err
}

// summarize returns up to limit entries. If there are more, it also returns the ID of the last.
func (s *Store) summarize(entries iter.Seq2[journal.Entry, error], limit int) (page []Summary, nextAfter string, err error) {
	page = []Summary{}
	for e, err := range entries {
		if err != nil {
			return nil, "", err
		}
		if len(page) == limit {
			return page, page[limit-1].ID, nil
		}
		page = append(page, newSummary(e, s.orphaned(e)))
	}
	return page, "", nil
}

// Detail returns a message with its content. With state StateScheduled, it finds only scheduled messages.
func (s *Store) Detail(ctx context.Context, id string, state journal.State) (Detail, error) {
	get := s.Get
	if state == journal.StateScheduled {
		get = s.GetScheduled
	}
	e, err := get(ctx, id)
	if err != nil {
		return Detail{}, err
	}
	return newDetail(e, s.orphaned(e)), nil
}

// IDs returns the IDs of the matching entries.
func (s *Store) IDs(ctx context.Context, f journal.Filter) ([]string, error) {
	var ids []string
	for e, err := range s.entries(ctx, f, "", batchSize) {
		if err != nil {
			return nil, err
		}
		ids = append(ids, e.ID)
	}
	return ids, nil
}

// Preview returns what Cancel would report now.
func (s *Store) Preview(ctx context.Context, f journal.Filter) (r journal.Result, err error) {
	for e, err := range s.entries(ctx, f, "", batchSize) {
		if err != nil {
			return r, err
		}
		count(&r, &e)
	}
	err = s.Reread(ctx, stored.Queued, f.IDs, func(m *stored.Message) { count(&r, m.Entry) })
	return r, err
}

// count adds entry e to the totals in r, as a real change would.
func count(r *journal.Result, e *journal.Entry) {
	if stored.InUse(e) {
		r.Publishing++
	} else {
		r.Changed++
	}
}

// CancelIDs cancels the given entries in batches. ids must be in the order in which
// they were stored. An empty list cancels nothing.
func (s *Store) CancelIDs(ctx context.Context, ids []string) (journal.Result, error) {
	// Cancel the newest first. Otherwise one batch would release held messages that a
	// later batch should cancel.
	batches := Batches(ids)
	slices.Reverse(batches)
	return ApplyAll(ctx, batches, s.Cancel)
}

// Batches splits IDs into filters that each fit in one call.
func Batches(ids []string) (filters []journal.Filter) {
	for batch := range slices.Chunk(ids, batchSize) {
		filters = append(filters, journal.Filter{IDs: batch})
	}
	return filters
}

// ApplyAll calls change for each filter until one fails, and adds up the results.
func ApplyAll(ctx context.Context, filters []journal.Filter, change func(context.Context, journal.Filter) (journal.Result, error)) (journal.Result, error) {
	var total journal.Result
	for _, f := range filters {
		r, err := change(ctx, f)
		total.Changed += r.Changed
		total.Publishing += r.Publishing
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

func (s *Store) orphaned(e journal.Entry) bool {
	if e.Local {
		return s.lacksSubscription(e.Copy.Endpoint, e.Copy.Subscription)
	}
	return s.lacksEndpoint(e.Copy.To.Endpoint)
}

func (s *Store) lacksEndpoint(name string) bool {
	return s.file != nil && !s.hasRunningReplicas && s.file.Endpoints[name] == nil
}

func (s *Store) lacksSubscription(endpoint, name string) bool {
	return s.file != nil && !s.hasRunningReplicas && !s.file.MayHave(endpoint, name)
}

// entries yields the matching entries, and holds at most n in memory.
func (s *Store) entries(ctx context.Context, f journal.Filter, after string, n int) iter.Seq2[journal.Entry, error] {
	return paged(after, func(e journal.Entry) string { return e.ID },
		func(after string) ([]journal.Entry, error) { return s.List(ctx, f, after, n) })
}
