// SPDX-License-Identifier: Apache-2.0

package memjournal

import (
	"context"

	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/host/localretry"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

var _ shared.Mover = (*Journal)(nil)

// EachStored implements [shared.Mover]. It visits one page.
func (j *Journal) EachStored(ctx context.Context, visit func([]*stored.Message) error) error {
	page, err := query(ctx, j, CallOther, j.db.storedMessages)
	if err != nil {
		return err
	}
	return visit(page)
}

func (d *Database) storedMessages() (all []*stored.Message) {
	for i := range d.outbox {
		o := &d.outbox[i]
		all = append(all, showOutgoing(stored.OutboxID(o.ID), o))
	}
	for name := range d.named {
		all = append(all, showOutgoing(stored.NamedID(name), new(d.named[name])))
	}
	for _, e := range d.entries {
		all = append(all, e.show())
	}
	return all
}

func showOutgoing(id string, o *stored.Outgoing) *stored.Message {
	return stored.FromEntry(&journaltype.Entry{JournalEntry: journaltype.JournalEntry{ID: id, Copy: cloneCopy(&o.Copy), Due: o.Due}})
}

func (e *entry) show() *stored.Message {
	shown := &journaltype.Entry{JournalEntry: e.asCopy(), State: journaltype.StateWaiting}
	if e.local {
		stored.ShowLocal(shown, e.at.Endpoint, e.at.Name, stored.AppendLocal(nil, &e.retry))
	}
	if e.owner != 0 {
		shown.State = journaltype.StateRunning
	}
	return stored.FromEntry(shown)
}

// Adopt implements [shared.Mover].
func (j *Journal) Adopt(ctx context.Context, entries []localretry.Entry, copies []string) error {
	return j.writeFenced(ctx, CallWriteLocal, nil, func(f fence) error {
		if err := ctx.Err(); err != nil {
			return unavailable(CallWriteLocal, err)
		}
		for _, id := range stored.ParseIDs(copies) {
			if e := j.db.find(id, false); e != nil {
				j.db.remove(j.name, e)
			}
		}
		j.applyLocal(f, &localretry.Batch{Add: entries})
		return nil
	})
}
