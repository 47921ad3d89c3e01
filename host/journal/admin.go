// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/longshore-go/longshore/host"
)

// pageBytes bounds the memory of a page. With pageEntries it also bounds how long a change
// keeps the host from writing.
const (
	pageBytes   = 16 << 20
	pageEntries = 1000
)

// Admin inspects and changes a journal, whether or not a host has it open. A running host
// notices changes within a second. Admin is safe for concurrent use.
type Admin struct{ db *database }

// Result counts the entries that matched in [Admin.RunNow] or [Admin.Cancel].
type Result struct {
	Changed int
	// Publishing counts the entries that were skipped because the host already has them
	// in memory. If that publish fails, they are parked and can be changed.
	Publishing int
}

// OpenAdmin opens an existing journal without keeping a host from using it. If there is no
// journal at path, the error matches [fs.ErrNotExist].
func OpenAdmin(path string) (*Admin, error) {
	db, err := openExisting(path)
	if err != nil {
		return nil, describe(path, err)
	}
	return &Admin{db}, nil
}

func openExisting(path string) (*database, error) {
	path, err := locate(path)
	if err != nil {
		return nil, err
	}
	version, err := inspect(path, 0) // the intact part of a damaged file stays readable
	if err != nil {
		return nil, err
	}
	if version == 0 {
		return nil, fmt.Errorf("%w or is empty: start the service to create it", fs.ErrNotExist)
	}
	return connect(path, "mode=ro") // a writer would checkpoint the log when it closes
}

// Close closes the file. Closing twice is harmless.
func (a *Admin) Close() error { return describe(a.db.path, a.db.close()) }

// HostRunning reports whether a host has the journal open.
func (a *Admin) HostRunning() (bool, error) {
	running, err := hostRunning(a.db.path)
	return running, describe(a.db.path, err)
}

// Stats returns the totals for each destination endpoint, sorted by endpoint.
func (a *Admin) Stats(ctx context.Context) ([]host.JournalStats, error) { return a.db.stats(ctx) }

// List returns up to limit matching entries in the order they were stored. after is the
// last ID of the previous page, or empty for the first page. A page ends early at 16 MiB
// of messages, so only an empty page marks the end.
func (a *Admin) List(ctx context.Context, f Filter, after string, limit int) ([]Entry, error) {
	if err := checkPage(after, limit); err != nil {
		return nil, err
	}
	var page []Entry
	err := a.db.read(ctx, func() error {
		running, err := hostRunning(a.db.path)
		if err != nil {
			return err
		}
		where, args, err := f.where(running)
		if err != nil {
			return err
		}
		size := 0
		return a.db.scan(where+" AND id > ? ORDER BY id", append(args, parseID(after)), func(e Entry, leased bool) bool {
			e.State = stateOf(e.Failures, leased && running)
			page = append(page, e)
			size += e.Copy.Message.Size()
			return len(page) < limit && size < pageBytes
		})
	})
	return page, err
}

func checkPage(after string, limit int) error {
	if limit < 1 {
		return fmt.Errorf("list %d entries: use a limit of at least 1", limit)
	}
	if after != "" && parseID(after) == 0 {
		return fmt.Errorf("list entries after %q: use the ID of an entry", after)
	}
	return nil
}

// Get returns one entry, or an error that matches [ErrNotFound].
func (a *Admin) Get(ctx context.Context, id string) (Entry, error) {
	page, err := a.List(ctx, Filter{IDs: []string{id}}, "", 1)
	if err != nil {
		return Entry{}, err
	}
	if len(page) == 0 {
		return Entry{}, describe(a.db.path, fmt.Errorf("%w %q: it may have been published or cancelled", ErrNotFound, id))
	}
	return page[0], nil
}

// RunNow makes the matching entries due now. It skips and counts as [Admin.Cancel] does.
func (a *Admin) RunNow(ctx context.Context, f Filter) (Result, error) {
	return a.change(ctx, f, "UPDATE entries SET lease = NULL, due = min(due, ?)", nanos(time.Now()))
}

// Cancel permanently deletes the matching entries. It skips entries that are being
// published and those stored after the call began. It works in short transactions, so
// after an error the result counts the changes made so far.
func (a *Admin) Cancel(ctx context.Context, f Filter) (Result, error) {
	return a.change(ctx, f, "DELETE FROM entries")
}

// change applies a statement page by page. It searches outside the write transactions,
// which leaves the host time to write.
func (a *Admin) change(ctx context.Context, f Filter, statement string, args ...any) (total Result, err error) {
	// Without this bound, RunNow would chase the retries that it causes.
	var last int64
	if err := a.db.read(ctx, func() (err error) { last, err = a.db.lastID(); return err }); err != nil {
		return total, err
	}
	writer, err := connect(a.db.path, readWrite)
	if err != nil {
		return total, describe(a.db.path, err)
	}
	defer func() { err = errors.Join(err, describe(writer.path, writer.close())) }()
	for after := ""; ; {
		page, err := a.List(ctx, f, after, pageEntries)
		var ids []string
		for _, e := range page {
			if parseID(e.ID) <= last {
				ids, after = append(ids, e.ID), e.ID
			}
		}
		if err != nil || len(ids) == 0 {
			return total, err
		}
		r, err := writer.changePage(ctx, idList(ids), statement, args)
		if err != nil {
			return total, err
		}
		total.Changed += r.Changed
		total.Publishing += r.Publishing
	}
}

func (d *database) changePage(ctx context.Context, ids, statement string, args []any) (r Result, err error) {
	err = d.write(ctx, synced, func() error {
		// No host can claim during this transaction, not even one that starts now.
		running, err := hostRunning(d.path)
		if err != nil {
			return err
		}
		if err := d.get("SELECT count(*) FROM entries WHERE "+inList+" AND "+publishing, []any{ids, running}, &r.Publishing); err != nil {
			return err
		}
		changed, err := d.exec(statement+" WHERE "+inList+" AND NOT "+publishing, append(args, ids, running)...)
		r.Changed = int(changed)
		return err
	})
	return r, err
}
