// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"errors"
	"slices"

	"github.com/longshore-go/longshore/host/internal/monitor"
	"github.com/longshore-go/longshore/host/localretry"
)

var errClosed = errors.New("journal is closed")

// write is a queued change. The claim window bounds those of claimed entries, and each
// subscription bounds its new ones.
type write struct {
	op     op
	queue  *Queue
	entry  localretry.Entry
	letter *localretry.DeadLetter
	// holds is counted when the write is queued, and frees when it is committed. So a key
	// looks free only once the journal has nothing left of it.
	blocks, frees string
	done          func(error) // nil unless a delivery waits for it
	canWait       bool        // the write may wait for linger to share a commit
}

type op uint8

const (
	opAdd op = iota
	opReschedule
	opRelease
	opRemove
	opDeadLetter
)

// enqueue needs the lock.
func (f *Feeder) enqueue(w write) {
	if err := f.refusal; err != nil && w.done != nil {
		f.mu.After(func() { w.done(err) })
		return
	}
	f.writes = append(f.writes, w)
	f.unseen++
	if w.done != nil && !w.canWait {
		monitor.Signal(f.now)
	} else {
		monitor.Signal(f.soon)
	}
}

// commit writes everything that is queued in one transaction, and returns how many writes
// are over. Failed writes stay queued, in order, until shutdown.
func (f *Feeder) commit(ctx context.Context) (int, error) {
	f.mu.Lock()
	writes := f.writes
	f.writes = nil
	f.mu.Unlock()
	total := len(writes)
	err := f.apply(ctx, writes)
	if err == nil {
		return total, nil
	}
	// On a full disk the removals alone may work, and they make room.
	removals := slices.DeleteFunc(slices.Clone(writes), func(w write) bool { return w.op != opRemove })
	if len(removals) < total && f.apply(ctx, removals) == nil {
		writes = slices.DeleteFunc(writes, func(w write) bool { return w.op == opRemove })
	}
	f.mu.Lock()
	stopped := f.stopped
	if !stopped {
		f.writes = append(writes, f.writes...)
	}
	f.mu.Unlock()
	if stopped {
		f.refuse(writes, err)
	}
	return total - len(writes), err
}

func (f *Feeder) apply(ctx context.Context, writes []write) error {
	if len(writes) == 0 {
		return nil
	}
	var b localretry.Batch
	for i := range writes {
		switch w := &writes[i]; w.op {
		case opAdd:
			b.Add = append(b.Add, w.entry)
		case opReschedule:
			b.Reschedule = append(b.Reschedule, w.entry)
		case opRelease:
			b.Release = append(b.Release, w.entry.ID)
		case opRemove:
			b.Remove = append(b.Remove, w.entry.ID)
		case opDeadLetter:
			b.DeadLetters = append(b.DeadLetters, *w.letter)
		}
	}
	if err := f.store.WriteLocal(ctx, b); err != nil {
		return err
	}
	f.mu.Lock()
	for i := range writes {
		if w := &writes[i]; w.frees != "" {
			w.queue.keys.add(w.frees, -1)
		} else if w.op == opAdd {
			w.queue.stats.Waiting++ // until the next stats, so that the host never looks idle in between
		}
	}
	f.mu.Unlock()
	for i := range writes {
		if done := writes[i].done; done != nil {
			done(nil)
		}
	}
	return nil
}

// refuse fails the given writes, the queued ones and all later entries. A later message must
// not be stored while an earlier one of its key goes back to the broker.
func (f *Feeder) refuse(writes []write, err error) {
	f.mu.Lock()
	writes = append(writes, f.writes...)
	f.writes, f.refusal = nil, err
	f.mu.Notify()
	f.mu.Unlock()
	for _, w := range writes {
		if w.done != nil {
			w.done(err)
		}
	}
}
