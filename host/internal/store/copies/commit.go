// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

// write is a queued change to a Store's journal.
type write struct {
	op     op
	record *Record
	// The next three fields are the values to store in the record's row.
	due      time.Time
	failures int
	reason   string

	done func(id string, err error)
}

type op uint8

const (
	opAdd op = iota
	opReschedule
	opRemove
	opAddLetter
)

func (w write) isRemoval() bool { return w.op == opRemove }

func (w write) refuse(err error) { w.done("", err) }

func (w write) entry() journaltype.JournalEntry {
	r := w.record
	return journaltype.JournalEntry{ID: r.ID, Copy: r.asCopy(), Due: w.due, Key: r.Key, Attempt: r.Attempt, Failures: w.failures, Reason: w.reason}
}

func (b *Store) enqueue(w write) {
	switch r := w.record; {
	case b.o.NewKey == nil:
	case w.op == opAdd && r.Key == "":
		r.Key = b.o.NewKey()
	case w.op == opAddLetter && r.Letter.Key == "":
		r.Letter.Key = b.o.NewKey()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.writer.Add(w)
	b.writer.Wake()
}

// skip completes a save without writing, if the save was withdrawn or its message is a redelivery whose
// retry has already been claimed. The lock is held.
func (b *Store) skip(w write) bool {
	if w.op != opAdd && w.op != opAddLetter {
		return false
	}
	var err error
	id, seen := b.claims.recent(w.record.Key)
	if w.record.withdrawn.Load() {
		id, err = "", batch.ErrWithdrawn
	} else if !seen {
		return false
	}
	done := w.done
	b.mu.After(func() { done(id, err) })
	return true
}

// apply writes a batch, and completes its writes if that succeeds.
func (b *Store) apply(ctx context.Context, writes []write) error {
	var changes journaltype.JournalBatch
	for _, w := range writes {
		switch w.op {
		case opAdd:
			changes.Add = append(changes.Add, w.entry())
		case opReschedule:
			changes.Reschedule = append(changes.Reschedule, w.entry())
		case opAddLetter:
			l := *w.record.Letter
			l.Message = w.record.Out.Message
			changes.DeadLetters = append(changes.DeadLetters, l)
		case opRemove:
			changes.Remove = append(changes.Remove, w.record.ID)
		}
	}
	ids, err := b.o.Journal.Write(ctx, changes)
	if err != nil {
		return err
	}
	if len(ids) != len(changes.Add) || slices.Contains(ids, "") {
		return fmt.Errorf("journal did not return an ID for each of %d new entries", len(changes.Add))
	}
	b.mu.Lock()
	for _, w := range writes {
		// Count new records now, so that the host does not look idle until the next Stats call.
		switch {
		case w.op != opAdd:
			b.claims.remove(w.record.ID)
		case stored.IsScheduled(new(w.entry())):
			b.status.Scheduled++
		default:
			b.status.Waiting++
		}
	}
	b.mu.Unlock()
	for _, w := range writes {
		var id string
		if w.op == opAdd {
			id, ids = ids[0], ids[1:]
		}
		w.done(id, nil)
	}
	return nil
}
