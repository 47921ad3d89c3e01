// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"

	"github.com/longshore-go/longshore/host"
	"github.com/longshore-go/longshore/host/internal/store/schedule"
	"github.com/longshore-go/longshore/internal/journal/operator"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Admin inspects and changes a journal, whether or not a host has it open. A running host
// notices changes within a second. Admin is safe for concurrent use.
//
// The methods for retries also work on scheduled messages, if the [Filter] asks for them.
type Admin struct{ db *database }

var _ operator.Builtin = (*Admin)(nil)

// OpenAdmin opens an existing journal without keeping a host from using it. If there is no
// journal at path, the error matches [fs.ErrNotExist]. If the file has an older format, the error
// matches [ErrNeedsMigration].
func OpenAdmin(path string) (*Admin, error) {
	if stored.IsMistakenPath(path) {
		return nil, fmt.Errorf("%w: %w", fs.ErrNotExist, errAddress)
	}
	db, err := openExisting(path)
	if err != nil {
		return nil, wrapError(path, err)
	}
	return &Admin{db}, nil
}

func openExisting(path string) (*database, error) {
	path, version, err := findExisting(path)
	if err != nil {
		return nil, err
	}
	if version < schemaVersion {
		return nil, fmt.Errorf(`%w: it has format %d, and this program needs %d: stop the service, and run "longshore journal migrate" on the file`,
			ErrNeedsMigration, version, schemaVersion)
	}
	return connect(path, "mode=ro") // read-only, because a writer would checkpoint the log when it closes
}

// findExisting returns the resolved path and the schema version of a journal that must exist.
func findExisting(path string) (resolved string, version int, err error) {
	resolved, err = resolveWritablePath(path)
	if err != nil {
		return "", 0, err
	}
	version, err = inspectFile(resolved, 0) // skip the structure check, so that a damaged file stays partly readable
	if err != nil {
		return "", 0, err
	}
	if version == 0 {
		return "", 0, fmt.Errorf("%w or is empty: start the service to create it", fs.ErrNotExist)
	}
	return resolved, version, nil
}

// Close closes the file. Closing twice is harmless.
func (a *Admin) Close() error { return wrapError(a.db.path, a.db.close()) }

// HostRunning reports whether a host has the journal open.
func (a *Admin) HostRunning() (bool, error) {
	running, err := hostRunning(a.db.path)
	return running, wrapError(a.db.path, err)
}

// Stats returns the totals of the copies and scheduled messages for each destination endpoint,
// sorted by endpoint. Unlike in [Journal.Stats], Scheduled and NextDue include the named messages.
// For local retries, see [Admin.LocalStats].
func (a *Admin) Stats(ctx context.Context) (all []host.JournalStats, err error) {
	if err := a.db.read(ctx, func() error {
		all, err = a.db.stats()
		return err
	}); err != nil {
		return nil, err
	}
	return schedule.AddToStats(ctx, all, scheduleStore{a.db})
}

// List returns up to limit matching entries in the order they were stored, except that named
// messages come last, sorted by name. after is the last ID of the previous page, or empty for the
// first page. A page ends early at 16 MiB of messages, so only an empty page marks the end.
func (a *Admin) List(ctx context.Context, f Filter, after string, limit int) ([]Entry, error) {
	return a.listing().Page(ctx, f, after, limit)
}

func (a *Admin) listing() stored.Listing {
	return stored.Listing{Numbered: a.listNumbered, Named: a.listNamed}
}

func (a *Admin) listNumbered(ctx context.Context, s stored.Selection, after int64, limit int) (page []Entry, err error) {
	err = a.db.read(ctx, func() error {
		last, err := a.db.lastID()
		// Search a range of IDs that doubles until the page is full. Otherwise, if one
		// of the two tables had no matches, every page would scan that table to its
		// end.
		width := int64(limit)
		if len(s.IDs) > 0 || s.OrderKey != "" {
			width = last // an index covers these filters, so search all IDs at once
		}
		for from := after; err == nil && from < last; width *= 2 {
			width = min(width, last-from)
			var more []Entry
			more, err = a.db.list(s, from, from+width, limit-len(page))
			page, from = append(page, more...), from+width
			if n := pageLength(page, limit); n > 0 {
				page = page[:n]
				break
			}
		}
		if err != nil {
			page = nil
		}
		return err
	})
	return page, err
}

// pageLength returns how many of the entries fill a page, or 0 if there is room for more.
func pageLength(entries []Entry, limit int) int {
	size := 0
	for i := range entries {
		size += stored.EntrySize(&entries[i])
		if i+1 == limit || size >= stored.PageBytes {
			return i + 1
		}
	}
	return 0
}

// list returns the copies and local retries with IDs in (after, last], sorted by ID. It reads up to a page of each.
func (d *database) list(s stored.Selection, after, last int64, limit int) (entries []Entry, err error) {
	running, err := hostRunning(d.path)
	if err != nil {
		return nil, err
	}
	var n, size int
	add := func(e Entry) bool {
		entries, n, size = append(entries, e), n+1, size+stored.EntrySize(&e)
		return n < limit && size < stored.PageBytes
	}
	copies := copyCondition(s, after, last, running)
	if err := d.scanCopies(copies.String()+" ORDER BY id", copies.args, func(e Entry, leased bool) bool {
		e.State = stateOf(&e.JournalEntry, leased && running)
		return add(e)
	}); err != nil {
		return nil, err
	}
	n, size = 0, 0
	err = d.scanLocal(localCondition(s, after, last, running), limit, running, add)
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Compare(stored.ParseID(a.ID), stored.ParseID(b.ID)) })
	return entries, err
}

func (a *Admin) notFound(id, hint string) error {
	return wrapError(a.db.path, fmt.Errorf("%w %q: %s", ErrNotFound, id, hint))
}

// Get returns one entry, or an error that matches [ErrNotFound].
func (a *Admin) Get(ctx context.Context, id string) (Entry, error) {
	page, err := a.List(ctx, Filter{IDs: []string{id}}, "", 1)
	return stored.First(page, err, a.notFound(id, stored.HintEntry))
}
