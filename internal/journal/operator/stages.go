// SPDX-License-Identifier: Apache-2.0

package operator

import (
	"cmp"
	"context"
	"slices"

	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/queue"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// pageSize keeps each read to a few milliseconds.
const pageSize = 250

// The sort keys of the stages. Scheduled messages are read before retries, because a scheduled
// message becomes a retry if its publish fails.
const (
	letterIDKey  = "0"
	outboxKey    = "1"
	namedKey     = "2"
	scheduledKey = "3"
	queuesKey    = "4"
	retriesKey   = "5"
	lettersKey   = "6"
)

func queueStage(q *queue.Queue, f queue.Filter) stage {
	return stage{
		key: queuesKey + q.SortKey(), place: "queue " + q.String(), queued: true,
		read: func(ctx context.Context, at position) (queue.Page, error) { return q.Read(ctx, f, at.after) },
	}
}

func (j *Journal) tableStages() []stage {
	stages := []stage{
		j.entryStage(scheduledKey, "scheduled messages", journaltype.Filter{State: journaltype.StateScheduled}),
		j.entryStage(retriesKey, "retries", journaltype.Filter{}),
	}
	if j.Builtin != nil {
		stages = append(stages, j.namedStage())
	}
	if j.Replicated != nil {
		stages = append(stages, j.outboxStage())
	}
	return stages
}

// EachStored visits a built-in journal's outbox, scheduled messages and retries, in pages.
func (j *Journal) EachStored(ctx context.Context, visit func([]*stored.Message) error) error {
	for _, st := range j.tableStages() {
		last, err := st.last(ctx)
		if err != nil {
			return err
		}
		for at := (position{last: last}); ; {
			page, err := st.read(ctx, at)
			if err == nil {
				err = visit(page.Messages)
			}
			if err != nil {
				return err
			}
			at.after = page.Next
			if at.after == "" {
				break
			}
		}
	}
	return nil
}

func (j *Journal) outboxStage() stage {
	return stage{
		key: outboxKey, place: "outbox",
		last: func(ctx context.Context) (string, error) {
			_, last, err := j.Replicated.CountOutbox(ctx, OutboxFilter{})
			return stored.FormatID(last), err
		},
		read: func(ctx context.Context, at position) (queue.Page, error) {
			f := OutboxFilter{After: at.after, LastID: stored.ParseID(at.last)}
			if f.LastID == 0 {
				return queue.Page{}, nil
			}
			return pageOf(j.Replicated.ListOutbox(ctx, f, pageSize))
		},
	}
}

func (j *Journal) namedStage() stage {
	return stage{
		key: namedKey,
		last: func(ctx context.Context) (string, error) {
			_, last, err := j.Builtin.Erasure().Last(ctx)
			return stored.NamedID(last), err
		},
		read: func(ctx context.Context, at position) (queue.Page, error) {
			page, err := pageOf(j.List(ctx, journaltype.Filter{State: journaltype.StateScheduled}, cmp.Or(at.after, stored.NamedID("")), pageSize))
			return endBefore(page, func(m *stored.Message) bool { return m.ID > at.last }), err
		},
	}
}

func (j *Journal) entryStage(key, place string, f journaltype.Filter) stage {
	st := stage{key: key, place: place}
	st.read = func(ctx context.Context, at position) (queue.Page, error) {
		page, err := pageOf(j.List(ctx, f, at.after, pageSize))
		if j.Builtin == nil {
			return page, err
		}
		last := stored.ParseID(at.last)
		return endBefore(page, func(m *stored.Message) bool { return m.Table == stored.Named || stored.ParseID(m.ID) > last }), err
	}
	if j.Builtin != nil {
		st.last = func(ctx context.Context) (string, error) {
			last, _, err := j.Builtin.Erasure().Last(ctx)
			return stored.FormatID(last), err
		}
	}
	return st
}

// letterStages returns the final stage, which reads dead letters. With a LetterID, it adds a first stage
// that reads only the matching letters. That stage sets *newest, so that the final stage can skip them.
func (j *Journal) letterStages(scope Scope, newest *string) []stage {
	var f journaltype.DeadLetterFilter
	if scope.OnlyLetterID {
		f.MessageID = scope.LetterID
	}
	last := stage{key: lettersKey, place: "dead letters", read: func(ctx context.Context, at position) (queue.Page, error) {
		page, err := j.readLetters(ctx, f, at.after)
		page.Messages = slices.DeleteFunc(page.Messages, func(m *stored.Message) bool {
			return *newest != "" && m.MessageID() == scope.LetterID && stored.ParseID(m.ID) <= stored.ParseID(*newest)
		})
		return page, err
	}}
	if scope.LetterID == "" {
		return []stage{last}
	}
	first := stage{key: letterIDKey, read: func(ctx context.Context, at position) (queue.Page, error) {
		page, err := j.readLetters(ctx, journaltype.DeadLetterFilter{MessageID: scope.LetterID}, at.after)
		if at.after == "" && len(page.Messages) > 0 {
			*newest = page.Messages[0].ID
		}
		return page, err
	}}
	return []stage{first, last}
}

// endBefore cuts page before the first message for which isPastEnd is true. A cut page is marked as the last page.
func endBefore(page queue.Page, isPastEnd func(*stored.Message) bool) queue.Page {
	if i := slices.IndexFunc(page.Messages, isPastEnd); i >= 0 {
		return queue.Page{Messages: page.Messages[:i]}
	}
	return page
}

// pageOf converts journal entries to a queue.Page. Only an empty page marks the end.
func pageOf(entries []journaltype.Entry, err error) (page queue.Page, _ error) {
	for i := range entries {
		page.Messages, page.Next = append(page.Messages, stored.FromEntry(&entries[i])), entries[i].ID
	}
	return page, err
}

// readLetters reads a page of dead letters, newest first, so that new ones cannot keep a scan from ending.
func (j *Journal) readLetters(ctx context.Context, f journaltype.DeadLetterFilter, after string) (page queue.Page, _ error) {
	letters, err := j.DeadLetters(ctx, f, journaltype.Page{After: after, Limit: pageSize, NewestFirst: true})
	for i := range letters {
		page.Messages, page.Next = append(page.Messages, stored.FromLetter(&letters[i])), letters[i].ID
	}
	return page, err
}

// Reread visits the messages of a table that have one of the IDs.
func (j *Journal) Reread(ctx context.Context, t stored.Table, ids []string, visit func(*stored.Message)) (err error) {
	for page := (queue.Page{}); ; {
		switch t {
		case stored.Queued:
			return j.eachQueue(ctx, ids, func(q *queue.Queue, ids []string) error { return q.Reread(ctx, ids, visit) })
		case stored.Outbox:
			page, err = pageOf(j.Replicated.ListOutbox(ctx, OutboxFilter{IDs: ids, After: page.Next}, pageSize))
		case stored.Letters:
			page, err = j.readLetters(ctx, journaltype.DeadLetterFilter{IDs: ids}, page.Next)
		default:
			page, err = pageOf(j.List(ctx, journaltype.Filter{IDs: ids}, page.Next, pageSize))
		}
		if err != nil || page.Next == "" {
			return err
		}
		for _, m := range page.Messages {
			visit(m)
		}
	}
}
