// SPDX-License-Identifier: Apache-2.0

package erase

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/internal/erasure"
	"github.com/longshore-go/longshore/host/internal/stored"
	"github.com/longshore-go/longshore/host/journal"
	"github.com/longshore-go/longshore/internal/outboxadmin"
	"github.com/longshore-go/longshore/internal/outboxid"
	"github.com/longshore-go/longshore/internal/scheduleid"
)

const (
	// pageSize keeps each read to a few milliseconds.
	pageSize = 250
	// maxPause bounds the pause after a page, which leaves the database and a processor to the service.
	maxPause = 20 * time.Millisecond
)

// pager returns the page of records that follows an ID. Only an empty page marks the end.
type pager func(after string) ([]*record, error)

// scan visits every stored message. It reads the tables in the direction in which messages move, so
// it can see one twice but cannot miss one. It leaves out what arrives in a table while it reads
// that table, because a busy service would keep it from ending.
func (j *job) scan(ctx context.Context, visit func(*record)) error {
	if err := j.scanOutbox(ctx, visit); err != nil {
		return err
	}
	if err := j.scanNamed(ctx, visit); err != nil {
		return err
	}
	// A scheduled message becomes a retry if its publish fails.
	for _, f := range []journal.Filter{{State: journal.StateScheduled}, {}} {
		if err := j.scanEntries(ctx, f, visit); err != nil {
			return err
		}
	}
	return each(j.letters(ctx, journal.DeadLetterFilter{}), "", nil, visit)
}

func (j *job) scanOutbox(ctx context.Context, visit func(*record)) error {
	if j.outbox == nil {
		return nil
	}
	_, last, err := j.outbox.CountOutbox(ctx, outboxadmin.Filter{})
	if err != nil || last == 0 {
		return err
	}
	return each(j.outboxMessages(ctx, outboxadmin.Filter{LastID: last}), "", nil, visit)
}

func (j *job) scanNamed(ctx context.Context, visit func(*record)) error {
	if j.store == nil {
		return nil
	}
	_, last, err := j.store.Last(ctx)
	if err != nil {
		return err
	}
	isNew := func(m *record) bool { return m.entry.Name > last }
	return each(j.entries(ctx, journal.Filter{State: journal.StateScheduled}), scheduleid.Format(""), isNew, visit)
}

func (j *job) scanEntries(ctx context.Context, f journal.Filter, visit func(*record)) error {
	if j.store == nil {
		return each(j.entries(ctx, f), "", nil, visit)
	}
	last, _, err := j.store.Last(ctx)
	if err != nil {
		return err
	}
	isPastEnd := func(m *record) bool { return m.table == erasure.Named || stored.ParseID(m.id) > last }
	return each(j.entries(ctx, f), "", isPastEnd, visit)
}

// reread returns the messages of a table that have one of the IDs.
func (j *job) reread(ctx context.Context, t erasure.Table, ids []string) pager {
	switch t {
	case erasure.Outbox:
		rows := make([]int64, len(ids))
		for i, id := range ids {
			rows[i], _ = outboxid.Parse(id)
		}
		return j.outboxMessages(ctx, outboxadmin.Filter{Rows: rows})
	case erasure.Letters:
		return j.letters(ctx, journal.DeadLetterFilter{IDs: ids})
	default:
		return j.entries(ctx, journal.Filter{IDs: ids})
	}
}

// each visits the records that follow an ID, up to the first for which stop is true. stop may be nil.
func each(next pager, after string, stop func(*record) bool, visit func(*record)) error {
	for {
		start := time.Now()
		page, err := next(after)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, m := range page {
			if stop != nil && stop(m) {
				return nil
			}
			visit(m)
			after = m.id
		}
		time.Sleep(min(time.Since(start)/2, maxPause))
	}
}

func (j *job) outboxMessages(ctx context.Context, f outboxadmin.Filter) pager {
	return func(after string) (page []*record, err error) {
		f.AfterID, _ = outboxid.Parse(after)
		entries, err := j.outbox.ListOutbox(ctx, f, pageSize)
		for i := range entries {
			page = append(page, entryRecord(erasure.Outbox, &entries[i]))
		}
		return page, err
	}
}

func (j *job) entries(ctx context.Context, f journal.Filter) pager {
	return func(after string) (page []*record, err error) {
		entries, err := j.journal.List(ctx, f, after, pageSize)
		if err != nil {
			return nil, err
		}
		var local []string
		for i := range entries {
			e, table := &entries[i], erasure.Entries
			if e.Name != "" {
				table = erasure.Named
			}
			if e.Local {
				local = append(local, e.ID)
			}
			page = append(page, entryRecord(table, e))
		}
		if len(local) == 0 || j.store == nil {
			return page, nil
		}
		bodies, err := j.store.LocalBodies(ctx, local)
		for _, m := range page {
			m.opaque = append(m.opaque, bodies[m.id])
		}
		return page, err
	}
}

// letters reads the newest first, so that new letters cannot keep it from ending.
func (j *job) letters(ctx context.Context, f journal.DeadLetterFilter) pager {
	return func(after string) (page []*record, err error) {
		letters, err := j.journal.DeadLetters(ctx, f, journal.Page{After: after, Limit: pageSize, NewestFirst: true})
		for i := range letters {
			page = append(page, letterRecord(&letters[i]))
		}
		return page, err
	}
}
