// SPDX-License-Identifier: Apache-2.0

// Package operator finds, cancels, parks and renames stored messages of any kind, in any journal or queue. The
// CLI, the admin API, doctor and package erase go through it, so none of them needs to know which
// table has a message.
package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/erasure"
	"github.com/longshore-go/longshore/internal/journal/sources"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// Builtin is the Inspector of the SQLite and PostgreSQL journals, with the extra methods that the
// tools use. journal.Admin documents them.
type Builtin interface {
	journaltype.Inspector
	journaltype.Editor
	Renamer
	Problems(ctx context.Context) ([]journaltype.Problem, error)
	Erasure() erasure.Store
	Sources() sources.Store
}

// Renamer is an optional interface of an Inspector. See journal.Admin.Move.
type Renamer interface {
	Move(ctx context.Context, from, to core.Destination) (journaltype.Moved, error)
}

// Replicated is the Inspector of a journal that replicas share.
type Replicated interface {
	Builtin
	Outbox
	// Service returns the name of the journal's own service.
	Service() string
	// Services returns the services in the database, sorted. names lists those that have a replica,
	// or have stored a retry or dead letter. others lists those that have only used the outbox,
	// scheduled messages or a queue, so their names may be mistyped.
	Services(ctx context.Context) (names, others []string, err error)
	// MarkRate estimates how many inbox marks with the given retention the service has written per
	// second in the last minutes. Its cost does not depend on the inbox's size.
	MarkRate(ctx context.Context, retention time.Duration) (perSecond float64, err error)
	// HasMark reports whether the inbox contains the given mark.
	HasMark(ctx context.Context, mark []byte) (bool, error)
	// CountDelayed counts, by subscription, the delayed messages that "longshore move" has stored as local
	// retries. Both Stats (as scheduled messages) and LocalStats include them. It may read all entries.
	CountDelayed(ctx context.Context) (map[core.Destination]int, error)
}

// Journal is the operator tools' view of a journal. Fields for features that the journal lacks are nil.
type Journal struct {
	journaltype.Inspector
	Editor     journaltype.Editor
	Renamer    Renamer
	Builtin    Builtin
	Replicated Replicated

	// Connect connects to the brokers. If it is nil, their queues are reported as unreachable.
	Connect Connector
	// Confined lets the tool read only the service's own topics, and change only its own groups.
	Confined bool
	// LiveProblems returns the host's problems. It is set if the tool runs inside the service.
	LiveProblems func() []journaltype.Problem
}

// Of returns a Journal with the optional interfaces that i implements. If i is nil, only the queues
// can be used. If i is a Journal, Of returns a copy.
func Of(i journaltype.Inspector) *Journal {
	if j, ok := i.(*Journal); ok {
		return new(*j)
	}
	j := &Journal{Inspector: i}
	j.Editor, _ = i.(journaltype.Editor)
	j.Renamer, _ = i.(Renamer)
	j.Builtin, _ = i.(Builtin)
	j.Replicated, _ = i.(Replicated)
	return j
}

// Outbox returns the journal's outbox, or an error that matches fs.ErrInvalid.
func (j *Journal) Outbox() (Outbox, error) {
	if j.Replicated == nil {
		return nil, stored.Invalid("this journal has no outbox: give the service's PostgreSQL journal")
	}
	return j.Replicated, nil
}

// CountDelayed calls Replicated.CountDelayed. It returns nil if the journal is not shared.
func (j *Journal) CountDelayed(ctx context.Context) (map[core.Destination]int, error) {
	if j.Replicated == nil {
		return nil, nil
	}
	return j.Replicated.CountDelayed(ctx)
}

// OtherServices returns the sorted names of the other services in the journal's database. Searches
// and changes through j do not cover their journals.
func (j *Journal) OtherServices(ctx context.Context) ([]string, error) {
	if j.Replicated == nil {
		return nil, nil
	}
	names, others, err := j.Replicated.Services(ctx)
	all := slices.Concat(names, others)
	slices.Sort(all)
	return slices.DeleteFunc(all, func(name string) bool { return name == j.Replicated.Service() }), err
}

// Get returns a retry, or a scheduled, queued or outbox message. Its error can match
// stored.ErrNotFound.
func (j *Journal) Get(ctx context.Context, id string) (journaltype.Entry, error) {
	switch stored.TableOf(id) {
	case stored.Queued:
		return j.getQueued(ctx, id, "")
	case stored.Named:
		return j.GetScheduled(ctx, id)
	case stored.Outbox:
		outbox, err := j.Outbox()
		if err != nil {
			return journaltype.Entry{}, fmt.Errorf("%w %q: %w", stored.ErrNotFound, id, err)
		}
		page, err := outbox.ListOutbox(ctx, OutboxFilter{IDs: []string{id}}, 1)
		return stored.First(page, err, fmt.Errorf("%w %q: %s", stored.ErrNotFound, id, stored.HintOutbox))
	default:
		return j.Inspector.Get(ctx, id)
	}
}

// GetScheduled is like Get, but finds only a scheduled message.
func (j *Journal) GetScheduled(ctx context.Context, id string) (journaltype.Entry, error) {
	if stored.TableOf(id) == stored.Queued {
		return j.getQueued(ctx, id, journaltype.StateScheduled)
	}
	page, err := j.List(ctx, journaltype.Filter{IDs: []string{id}, State: journaltype.StateScheduled}, "", 1)
	return stored.First(page, err, fmt.Errorf("%w %q among the scheduled messages: it may have been sent or cancelled", stored.ErrNotFound, id))
}

// CheckIDs fails on the first unknown ID, so that a command can change all messages or none.
func (j *Journal) CheckIDs(ctx context.Context, f journaltype.Filter) error {
	get := j.Get
	if f.State == journaltype.StateScheduled {
		get = j.GetScheduled
	}
	for _, id := range f.IDs {
		if _, err := get(ctx, id); err != nil {
			return fmt.Errorf("%w; nothing was changed", err)
		}
	}
	return nil
}
