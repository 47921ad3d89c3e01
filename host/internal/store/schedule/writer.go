// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

const (
	// maxChanges limits one transaction, which keeps its names locked.
	maxChanges = 256
	// lockedPause is the time between the tries of a locked name.
	lockedPause = 50 * time.Millisecond
)

var (
	errClosed = errors.New("the host has shut down")
	errSlow   = errors.New("the journal did not answer in time")
)

// Writer commits the changes that queued up during its previous commit. Changes to one name keep
// their order. A locked name holds up no others, and fails after batch.Timeout.
//
// It never repeats a write that may have been applied. A repeated cancel would give the wrong
// answer, and a repeated message could undo another replica's cancel.
//
// Callers wait for their results, or are limited by a publish window, which bounds the queue.
type Writer struct {
	store     Store
	stored    func(due time.Time)
	open      context.Context
	cancel    context.CancelFunc
	goroutine sync.WaitGroup
	wake      chan struct{}

	mu     sync.Mutex
	queue  []*request
	closed bool

	locked []*lockedName // the locked names, in the order of their next tries; only Writer.run uses it
}

type request struct {
	Change
	abandoned <-chan struct{} // closed once the caller no longer waits; may be nil
	deadline  time.Time
	done      func(found bool, err error)
}

// lockedName has the requests that wait for one name.
type lockedName struct {
	requests []*request
	nextTry  time.Time
}

// NewWriter returns a writer that queues changes until Start. It passes the callback the due time of each
// message that it may have stored.
func NewWriter(store Store, stored func(due time.Time)) *Writer {
	w := &Writer{store: store, stored: stored, wake: make(chan struct{}, 1)}
	w.open, w.cancel = context.WithCancel(context.Background())
	return w
}

// Start begins to write.
func (w *Writer) Start() { w.goroutine.Go(w.run) }

// Submit queues a change, whose memory it may keep, without blocking. It calls done exactly once.
// An error is a *WriteError.
func (w *Writer) Submit(c Change, done func(found bool, err error)) {
	w.enqueue(&request{Change: c, done: done})
}

// Begin submits changes. Once ctx has ended, those that are still queued are withdrawn.
func (w *Writer) Begin(ctx context.Context, changes ...Change) *Pending {
	p := &Pending{results: make(chan result, len(changes))}
	for _, c := range changes {
		w.enqueue(&request{Change: c, abandoned: ctx.Done(), done: func(found bool, err error) { p.results <- result{found, err} }})
	}
	return p
}

// Close fails the remaining changes, and waits for the journal until ctx ends.
func (w *Writer) Close(ctx context.Context) {
	w.cancel()
	w.mu.Lock()
	queue := w.queue
	w.queue, w.closed = nil, true
	w.mu.Unlock()
	fail(queue, &WriteError{Err: errClosed})
	_ = monitor.Join(ctx, w.goroutine.Wait) // stop waiting for a journal that ignores its context
}

func (w *Writer) enqueue(r *request) {
	r.deadline = time.Now().Add(batch.Timeout)
	w.mu.Lock()
	closed := w.closed
	if !closed {
		w.queue = append(w.queue, r)
	}
	w.mu.Unlock()
	if closed {
		r.done(false, &WriteError{Err: errClosed})
		return
	}
	monitor.Signal(w.wake)
}

func (w *Writer) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for w.open.Err() == nil {
		w.write(withoutExpired(w.takeQueued(), errSlow))
		w.write(withoutExpired(w.takeLocked(), ErrLocked))
		timer.Stop()
		if len(w.locked) > 0 {
			timer.Reset(time.Until(w.locked[0].nextTry))
		}
		select {
		case <-w.wake:
		case <-timer.C:
		case <-w.open.Done():
		}
	}
	for _, l := range w.locked {
		fail(l.requests, &WriteError{Err: errClosed})
	}
}

func (w *Writer) takeQueued() []*request {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := min(len(w.queue), maxChanges)
	taken := slices.Clone(w.queue[:n])
	w.queue = slices.Delete(w.queue, 0, n)
	if len(w.queue) > 0 {
		monitor.Signal(w.wake)
	}
	return taken
}

// takeLocked returns the requests for one locked name that is due. It takes only one name, because a try can be slow.
func (w *Writer) takeLocked() []*request {
	if len(w.locked) == 0 || time.Now().Before(w.locked[0].nextTry) {
		return nil
	}
	requests := w.locked[0].requests
	w.locked = slices.Delete(w.locked, 0, 1)
	return requests
}

// withoutExpired fails the requests that have timed out or were abandoned, and returns the others.
func withoutExpired(requests []*request, cause error) []*request {
	return slices.DeleteFunc(requests, func(r *request) bool {
		select {
		case <-r.abandoned:
		default:
			if time.Now().Before(r.deadline) {
				return false
			}
		}
		r.done(false, &WriteError{Err: cause})
		return true
	})
}

// write commits requests. If one of their names is locked, it finds that name by bisection.
func (w *Writer) write(requests []*request) {
	requests = slices.DeleteFunc(requests, w.queueBehindLocked)
	if len(requests) == 0 {
		return
	}
	found, err := w.commit(requests)
	switch {
	case err == nil:
		for i, r := range requests {
			r.done(found[i], nil)
		}
	case !errors.Is(err, ErrLocked):
		fail(requests, &WriteError{Err: err, MaybeApplied: true})
	case len(requests) == 1:
		w.locked = append(w.locked, &lockedName{requests: []*request{requests[0]}, nextTry: time.Now().Add(lockedPause)})
	default:
		w.write(requests[:len(requests)/2])
		w.write(requests[len(requests)/2:])
	}
}

// queueBehindLocked queues r behind earlier requests for the same locked name, and reports whether it did.
func (w *Writer) queueBehindLocked(r *request) bool {
	for _, l := range w.locked {
		if l.requests[0].Name == r.Name {
			l.requests = append(l.requests, r)
			return true
		}
	}
	return false
}

func (w *Writer) commit(requests []*request) ([]bool, error) {
	changes := make([]Change, len(requests))
	for i, r := range requests {
		changes[i] = r.Change
	}
	ctx, cancel := context.WithTimeout(w.open, batch.Timeout)
	defer cancel()
	found, err := w.store.Write(ctx, changes)
	for _, c := range changes {
		if c.Message != nil && !errors.Is(err, ErrLocked) {
			w.stored(c.Message.Due)
		}
	}
	return found, err
}

func fail(requests []*request, err error) {
	for _, r := range requests {
		r.done(false, err)
	}
}
