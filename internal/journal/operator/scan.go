// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// pageSize keeps each read to a few milliseconds.
	pageSize = 250
	// maxPause bounds the pause after a page, which leaves the database and a processor to the service.
	maxPause = 20 * time.Millisecond
)

// pager returns the page of messages that follows an ID. Only an empty page marks the end.
type pager func(after string) ([]*stored.Message, error)

// Scan visits every stored message. It reads the tables in the direction in which messages move, so
// it can see one twice but cannot miss one. It leaves out what arrives in a table while it reads
// that table, because a busy service would keep it from ending.
func (j *Journal) Scan(ctx context.Context, visit func(*stored.Message)) error {
	if err := j.scanOutbox(ctx, visit); err != nil {
		return err
	}
	if err := j.scanNamed(ctx, visit); err != nil {
		return err
	}
	// A scheduled message becomes a retry if its publish fails.
	for _, f := range []journaltype.Filter{{State: journaltype.StateScheduled}, {}} {
		if err := j.scanEntries(ctx, f, visit); err != nil {
			return err
		}
	}
	return each(j.letters(ctx, journaltype.DeadLetterFilter{}), "", nil, visit)
}

func (j *Journal) scanOutbox(ctx context.Context, visit func(*stored.Message)) error {
	if j.Replicated == nil {
		return nil
	}
	_, last, err := j.Replicated.CountOutbox(ctx, OutboxFilter{})
	if err != nil || last == 0 {
		return err
	}
	return each(j.outboxMessages(ctx, OutboxFilter{LastID: last}), "", nil, visit)
}

func (j *Journal) scanNamed(ctx context.Context, visit func(*stored.Message)) error {
	if j.Builtin == nil {
		return nil
	}
	_, last, err := j.Builtin.Erasure().Last(ctx)
	if err != nil {
		return err
	}
	isNew := func(m *stored.Message) bool { return m.Entry.Name > last }
	return each(j.entries(ctx, journaltype.Filter{State: journaltype.StateScheduled}), stored.NamedID(""), isNew, visit)
}

func (j *Journal) scanEntries(ctx context.Context, f journaltype.Filter, visit func(*stored.Message)) error {
	if j.Builtin == nil {
		return each(j.entries(ctx, f), "", nil, visit)
	}
	last, _, err := j.Builtin.Erasure().Last(ctx)
	if err != nil {
		return err
	}
	isPastEnd := func(m *stored.Message) bool { return m.Table == stored.Named || stored.ParseID(m.ID) > last }
	return each(j.entries(ctx, f), "", isPastEnd, visit)
}

// Reread visits the messages of a table that have one of the IDs.
func (j *Journal) Reread(ctx context.Context, t stored.Table, ids []string, visit func(*stored.Message)) error {
	switch t {
	case stored.Outbox:
		return each(j.outboxMessages(ctx, OutboxFilter{IDs: ids}), "", nil, visit)
	case stored.Letters:
		return each(j.letters(ctx, journaltype.DeadLetterFilter{IDs: ids}), "", nil, visit)
	default:
		return each(j.entries(ctx, journaltype.Filter{IDs: ids}), "", nil, visit)
	}
}

// each visits the messages that follow an ID, up to the first for which stop is true. stop may be nil.
func each(next pager, after string, stop func(*stored.Message) bool, visit func(*stored.Message)) error {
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
			after = m.ID
		}
		time.Sleep(min(time.Since(start)/2, maxPause))
	}
}

func (j *Journal) outboxMessages(ctx context.Context, f OutboxFilter) pager {
	return func(after string) ([]*stored.Message, error) {
		f.After = after
		return messagesOf(j.Replicated.ListOutbox(ctx, f, pageSize))
	}
}

func (j *Journal) entries(ctx context.Context, f journaltype.Filter) pager {
	return func(after string) ([]*stored.Message, error) { return messagesOf(j.List(ctx, f, after, pageSize)) }
}

func messagesOf(entries []journaltype.Entry, err error) (page []*stored.Message, _ error) {
	for i := range entries {
		page = append(page, stored.FromEntry(&entries[i]))
	}
	return page, err
}

// letters reads the newest first, so that new letters cannot keep it from ending.
func (j *Journal) letters(ctx context.Context, f journaltype.DeadLetterFilter) pager {
	return func(after string) (page []*stored.Message, err error) {
		letters, err := j.DeadLetters(ctx, f, journaltype.Page{After: after, Limit: pageSize, NewestFirst: true})
		for i := range letters {
			page = append(page, stored.FromLetter(&letters[i]))
		}
		return page, err
	}
}
