// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"context"
	"fmt"
	"slices"

	"github.com/longshore-go/longshore/host/dlq"
	"github.com/longshore-go/longshore/host/internal/monitor"
)

// write is a queued change to a BatchStore's journal.
type write struct {
	op op
	Entry
	done func(id string, err error)
}

type op uint8

const (
	opAdd op = iota
	opReschedule
	opRemove
	opAddLetter
)

func (d *BatchStore) enqueue(w write) {
	switch r := w.Record; {
	case d.o.NewKey == nil:
	case w.op == opAdd && r.Key == "":
		r.Key = d.o.NewKey()
	case w.op == opAddLetter && r.Letter.Key == "":
		r.Letter.Key = d.o.NewKey()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.phase == phaseAborted {
		d.mu.After(func() { w.done("", errClosed) })
		return
	}
	d.queued = append(d.queued, w)
	d.unfinished++
	monitor.Signal(d.wake)
}

// takeQueued empties the queue. It answers withdrawn saves by itself, and those for
// redelivered messages whose retry has already gone out.
func (d *BatchStore) takeQueued() []write {
	d.mu.Lock()
	defer d.mu.Unlock()
	writes := slices.DeleteFunc(d.queued, func(w write) bool {
		if w.op != opAdd && w.op != opAddLetter {
			return false
		}
		var err error
		id, seen := d.claims.recent(w.Record.Key)
		if w.Record.withdrawn.Load() {
			id, err = "", ErrWithdrawn
		} else if !seen {
			return false
		}
		done := w.done
		d.unfinished--
		d.mu.Notify()
		d.mu.After(func() { done(id, err) })
		return true
	})
	d.queued = nil
	return writes
}

// commit writes everything that is queued in one transaction.
func (d *BatchStore) commit(ctx context.Context) error {
	writes := d.takeQueued()
	err := d.apply(ctx, writes)
	if err == nil {
		return nil
	}
	// On a full disk the removals alone may work, and they make room.
	removals := slices.DeleteFunc(slices.Clone(writes), func(w write) bool { return w.op != opRemove })
	if len(removals) < len(writes) && d.apply(ctx, removals) == nil {
		writes = slices.DeleteFunc(writes, func(w write) bool { return w.op == opRemove })
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.phase == phaseRunning {
		d.queued = append(writes, d.queued...)
	} else {
		d.mu.After(func() { d.fail(writes, err) })
	}
	return err
}

// apply writes a batch, and completes its writes if that succeeds.
func (d *BatchStore) apply(ctx context.Context, writes []write) error {
	if len(writes) == 0 {
		return nil
	}
	var add, reschedule []Entry
	var remove []string
	var dead []dlq.Letter
	for _, w := range writes {
		switch w.op {
		case opAdd:
			add = append(add, w.Entry)
		case opReschedule:
			reschedule = append(reschedule, w.Entry)
		case opAddLetter:
			l := *w.Record.Letter
			l.Message = w.Record.Out.Message
			dead = append(dead, l)
		case opRemove:
			remove = append(remove, w.Record.ID)
		}
	}
	ids, err := d.o.Journal.Write(ctx, add, reschedule, remove, dead)
	if err != nil {
		return err
	}
	if len(ids) != len(add) || slices.Contains(ids, "") {
		return fmt.Errorf("journal did not return an ID for each of %d new entries", len(add))
	}
	d.mu.Lock()
	d.status.Waiting += len(add) // until the next Stats, so that the host never looks idle in between
	for _, w := range writes {
		if w.op != opAdd {
			d.claims.remove(w.Record.ID)
		}
	}
	d.mu.Unlock()
	for _, w := range writes {
		var id string
		if w.op == opAdd {
			id, ids = ids[0], ids[1:]
		}
		w.done(id, nil)
	}
	d.finished(len(writes))
	return nil
}

func (d *BatchStore) fail(writes []write, err error) {
	for _, w := range writes {
		w.done("", err)
	}
	d.finished(len(writes))
}

func (d *BatchStore) finished(n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unfinished -= n
	d.mu.Notify()
}
