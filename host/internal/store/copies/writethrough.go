// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/lograte"
	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/fate"
)

const loadBatch = 256

// WriteThrough is a Store on a plain journal. Records wait in memory, and the journal is
// read only after a restart. Each write runs on its own goroutine.
type WriteThrough struct {
	journal journaltype.Journal
	health  *batch.Health

	open, loading      context.Context
	close, stopLoading context.CancelFunc

	mu      monitor.Monitor
	running int // the number of running goroutines
}

// NewWriteThrough returns a store on j.
func NewWriteThrough(j journaltype.Journal, log *slog.Logger) *WriteThrough {
	w := &WriteThrough{journal: j, health: newHealth(log)}
	w.open, w.close = context.WithCancel(context.Background())
	w.loading, w.stopLoading = context.WithCancel(w.open)
	return w
}

// Load implements Store.
func (w *WriteThrough) Load(ctx context.Context, to Loader) error {
	more, err := w.loadBatch(ctx, to)
	w.spawn(func() {
		for more {
			var err error
			if more, err = w.loadBatch(w.loading, to); err != nil && w.loading.Err() == nil {
				lograte.Log(w.health.Log, slog.LevelError, fate.LogJournal, "stored retries cannot be read; they are published after the next restart", "error", err)
			}
		}
	})
	return err
}

// Save implements Store.
func (w *WriteThrough) Save(r *Record, done func(string, error)) {
	w.call(func(ctx context.Context) {
		id, err := w.journal.Store(ctx, r.asCopy(), max(time.Until(r.Due), 0))
		done(id, w.note(err))
	})
}

// Park implements Store.
func (w *WriteThrough) Park(r *Record, reason string, done func(error)) {
	w.call(func(ctx context.Context) { done(w.note(w.journal.Park(ctx, r.asCopy(), r.ID, reason))) })
}

// Remove implements Store.
func (w *WriteThrough) Remove(r *Record, done func(error)) {
	w.call(func(ctx context.Context) { done(w.journal.Forget(ctx, r.ID)) })
}

// Offloads implements Store.
func (*WriteThrough) Offloads() bool { return false }

// Release implements Store. The row stays for the next run.
func (*WriteThrough) Release(*Record) {}

// Rewound implements Store.
func (*WriteThrough) Rewound() {}

// Status implements Store. A failure lasts until a record is stored again.
func (w *WriteThrough) Status() Status { return Status{Err: w.health.Err()} }

// Stop implements Store.
func (w *WriteThrough) Stop() { w.stopLoading() }

// Drain implements Store.
func (w *WriteThrough) Drain(ctx context.Context) {
	_ = w.mu.Wait(ctx, func() bool { return w.running == 0 }) // an unfinished write leaves its row for the next run
}

// Close implements Store.
func (w *WriteThrough) Close(ctx context.Context) {
	w.close()
	w.Drain(ctx)
}

func (w *WriteThrough) loadBatch(ctx context.Context, to Loader) (more bool, err error) {
	n, err := to.Room(ctx)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return false, err
	}
	n = min(n, loadBatch)
	rows, err := w.journal.Due(ctx, n)
	if err != nil {
		return false, fmt.Errorf("read stored copies: %w", err)
	}
	for _, row := range rows {
		to.Restore(recordOf(&journaltype.JournalEntry{ID: row.ID, Copy: row.Copy, Due: time.Now().Add(row.Delay)}))
	}
	return len(rows) == n, nil
}

func (w *WriteThrough) note(err error) error {
	if w.open.Err() == nil {
		w.health.Set(err)
	}
	return err
}

func (w *WriteThrough) call(f func(context.Context)) {
	w.spawn(func() {
		ctx, cancel := context.WithTimeout(w.open, batch.Timeout)
		defer cancel()
		f(ctx)
	})
}

func (w *WriteThrough) spawn(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running++
	go func() {
		f()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.running--
		w.mu.Notify()
	}()
}
