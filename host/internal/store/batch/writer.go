// SPDX-License-Identifier: Apache-2.0

// Package batch commits writes to a journal in batches. One goroutine commits the writes that
// were queued during its previous commit, so a busy host needs few transactions.
package batch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
	"github.com/longshore-go/longshore/internal/base/syserr"
)

// ErrClosed is the error of writes that Close refuses.
var ErrClosed = errors.New("journal is closed")

// ErrRepeat is an error of Options.Apply that does not count as a failure. The writes go back to
// the queue, even after Stop.
var ErrRepeat = errors.New("the commit was interrupted")

// ErrWithdrawn is the result of a write that was dropped because its message goes back to the
// broker.
var ErrWithdrawn = errors.New("the message goes back to the broker")

// Options configure a Writer for writes of type W.
type Options[W any] struct {
	// Lock is the owner's lock, which also guards the queue. The writer notifies it when
	// writes finish.
	Lock   *monitor.Monitor
	Health *Health

	// Apply stores writes in one transaction. If that succeeds, it reports each of them as done.
	Apply func(ctx context.Context, writes []W) error
	// Refuse reports that a write will never be stored.
	Refuse func(w W, err error)
	// IsRemoval reports whether a write only deletes data.
	IsRemoval func(w W) bool
	// IsUpdate, if set, reports whether a write only changes a stored entry. On a full disk, such
	// writes may be committed before earlier ones that add entries.
	IsUpdate func(w W) bool
	// Skip, if set, is called with the lock held before each try of a write. If it returns true,
	// the writer drops the write, and Skip must report its result.
	Skip func(w W) bool
	// Postpone, if set, is called after Skip. If it returns true, the write stays in the queue,
	// and later writes may be committed before it.
	Postpone func(w W) bool
	// Read, if set, is called between rounds after WakeToRead. It returns false if it needs a
	// round.
	Read func(ctx context.Context) bool

	// NoGaps refuses all later writes once one has been refused.
	NoGaps bool
}

// Writer queues writes and commits them in order. It does not bound the queue: its owner must.
//
//  1. Start begins the rounds. A failed write stays at the front of the queue, and is tried
//     again once a second. On a full disk, removals and updates continue in between.
//  2. After Stop, a failed write is refused, so that shutdown does not wait for the journal.
//  3. Close refuses all remaining and later writes.
type Writer[W any] struct {
	o               Options[W]
	now, soon, read chan struct{} // signaled by Wake, WakeSoon and WakeToRead
	open            context.Context
	close           context.CancelFunc
	goroutine       sync.WaitGroup

	// Only rounds use these fields. After a full disk has failed a commit with fullErr, only
	// removals and updates are tried until fullUntil.
	fullErr   error
	fullUntil time.Time

	// Guarded by o.Lock.
	queued  []W
	pending int // writes that are queued or being committed
	stopped bool
	refusal error // if set, new writes are refused with this error
}

// NewWriter returns a writer that has not started. Close must be called.
func NewWriter[W any](o Options[W]) *Writer[W] {
	w := &Writer[W]{o: o, now: make(chan struct{}, 1), soon: make(chan struct{}, 1), read: make(chan struct{}, 1)}
	w.open, w.close = context.WithCancel(context.Background())
	return w
}

// Add queues a write. The caller holds the lock, and calls Wake or WakeSoon afterwards.
func (w *Writer[W]) Add(write W) {
	if err := w.refusal; err != nil {
		w.refuseLater(write, err)
		return
	}
	w.queued = append(w.queued, write)
	w.pending++
}

// Queued returns the writes that wait for a commit, oldest first. The caller holds the lock.
func (w *Writer[W]) Queued() []W { return w.queued }

// Pending counts the writes that are queued or being committed. The caller holds the lock.
func (w *Writer[W]) Pending() int { return w.pending }

// Stop begins shutdown. The caller holds the lock.
func (w *Writer[W]) Stop() { w.stopped = true }

// Stopped reports whether Stop or Close was called. The caller holds the lock.
func (w *Writer[W]) Stopped() bool { return w.stopped }

// Close cancels the current round and waits for it, or until ctx ends.
func (w *Writer[W]) Close(ctx context.Context) {
	w.o.Lock.Lock()
	w.stopped, w.refusal = true, ErrClosed
	w.o.Lock.Unlock()
	w.close()
	_ = monitor.Join(ctx, w.goroutine.Wait) // stop waiting for a journal that ignores its context
	w.refuse(w.take(nil), ErrClosed)
}

// Commit stores all queued writes in one transaction. Only a Round may call it.
func (w *Writer[W]) Commit(ctx context.Context) error {
	writes := w.take(w.o.Postpone)
	err := w.applyUnlessFull(ctx, writes)
	if err == nil {
		return nil
	}
	if errors.Is(err, ErrRepeat) {
		w.o.Lock.Lock()
		defer w.o.Lock.Unlock()
		w.queued = append(writes, w.queued...)
		return err
	}
	// On a full disk the removals alone may succeed, and they free space for the other writes.
	if w.fullErr != nil || slices.ContainsFunc(writes, not(w.o.IsRemoval)) {
		writes = w.applyOnly(ctx, writes, w.o.IsRemoval)
	}
	// An entry whose update is queued stays claimed, so it could never finish and free its space.
	if w.fullErr != nil && w.o.IsUpdate != nil {
		writes = w.applyOnly(ctx, writes, w.o.IsUpdate)
	}
	w.refuse(w.onFailure(writes, err), err)
	return err
}

// applyUnlessFull is like apply, but tries a full disk only once a second until Stop.
func (w *Writer[W]) applyUnlessFull(ctx context.Context, writes []W) error {
	if w.fullErr != nil && time.Now().Before(w.fullUntil) && !w.lockedStopped() {
		return w.fullErr
	}
	err := w.apply(ctx, writes)
	w.fullErr = nil
	if syserr.Is(err, syscall.ENOSPC) {
		w.fullErr, w.fullUntil = err, time.Now().Add(PollInterval)
	}
	return err
}

func (w *Writer[W]) lockedStopped() bool {
	w.o.Lock.Lock()
	defer w.o.Lock.Unlock()
	return w.stopped
}

// applyOnly tries the writes that match, and returns all that are still not stored.
func (w *Writer[W]) applyOnly(ctx context.Context, writes []W, match func(W) bool) []W {
	if w.apply(ctx, slices.DeleteFunc(slices.Clone(writes), not(match))) != nil {
		w.fullErr = nil // these writes failed too, so wait a second before any further try
		return writes
	}
	return slices.DeleteFunc(writes, match)
}

func not[W any](match func(W) bool) func(W) bool {
	return func(w W) bool { return !match(w) }
}

// take removes the queued writes and returns those that are still needed. Writes for which postpone
// returns true stay in the queue. postpone may be nil.
func (w *Writer[W]) take(postpone func(W) bool) []W {
	w.o.Lock.Lock()
	defer w.o.Lock.Unlock()
	writes := w.queued
	w.queued = nil
	return slices.DeleteFunc(writes, func(write W) bool {
		switch {
		case w.o.Skip != nil && w.o.Skip(write):
			w.pending--
			w.o.Lock.Notify()
		case postpone != nil && postpone(write):
			w.queued = append(w.queued, write)
		default:
			return false
		}
		return true
	})
}

func (w *Writer[W]) apply(ctx context.Context, writes []W) error {
	if len(writes) == 0 {
		return nil
	}
	if err := w.o.Apply(ctx, writes); err != nil {
		return err
	}
	w.finish(len(writes))
	return nil
}

// onFailure queues failed writes again, ahead of newer ones. After Stop it returns the writes to
// refuse instead.
func (w *Writer[W]) onFailure(failed []W, err error) (refused []W) {
	w.o.Lock.Lock()
	defer w.o.Lock.Unlock()
	switch {
	case !w.stopped:
		w.queued = append(failed, w.queued...)
	case w.o.NoGaps:
		refused = append(failed, w.queued...)
		w.queued, w.refusal = nil, err
	default:
		refused = failed
	}
	return refused
}

func (w *Writer[W]) refuse(writes []W, err error) {
	for _, write := range writes {
		w.o.Refuse(write, err)
	}
	w.finish(len(writes))
}

// refuseLater refuses a write once the lock is released. It is a separate method because a
// closure in Add would move every write to the heap.
func (w *Writer[W]) refuseLater(write W, err error) {
	w.o.Lock.After(func() { w.o.Refuse(write, err) })
}

func (w *Writer[W]) finish(n int) {
	w.o.Lock.Lock()
	defer w.o.Lock.Unlock()
	w.pending -= n
	w.o.Lock.Notify()
}
