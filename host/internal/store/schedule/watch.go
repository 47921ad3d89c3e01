// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/store/batch"
	"github.com/longshore-go/longshore/host/journaltype"
	"github.com/longshore-go/longshore/internal/base/monitor"
)

// pollInterval bounds how long a message from another process goes unnoticed. It is short enough
// to publish one that is already due within a second.
const pollInterval = 500 * time.Millisecond

// WatchOptions configure a Watch.
type WatchOptions struct {
	Store Store
	// CanPublish reports whether an endpoint is connected. While it is not, its messages keep their
	// names, so they can still be cancelled.
	CanPublish func(endpoint string) bool
	// Wake is called when the result of Due has changed. It must not block.
	Wake func()
}

// Watch finds out when named messages are due. It polls on a goroutine of its own, so that the
// journal's other work continues if polling fails. It is safe for concurrent use.
type Watch struct {
	o         WatchOptions
	open      context.Context
	cancel    context.CancelFunc
	goroutine sync.WaitGroup
	wake      chan struct{}

	mu       sync.Mutex
	waiting  bool                 // the latest poll found messages
	polled   time.Time            // when the latest poll began
	expected time.Time            // a message may be waiting, unless a poll that began after this time found none
	due      map[string]time.Time // see Due
	stuck    map[string]time.Time // by endpoint, the due time of a message that a claim failed to get
}

// NewWatch returns a watch that has not started.
func NewWatch(o WatchOptions) *Watch {
	w := &Watch{o: o, wake: make(chan struct{}, 1), due: make(map[string]time.Time), stuck: make(map[string]time.Time)}
	w.open, w.cancel = context.WithCancel(context.Background())
	return w
}

// Start watches the messages for some endpoints, until Close.
func (w *Watch) Start(endpoints []string) {
	w.goroutine.Go(func() {
		timer := time.NewTimer(0)
		defer timer.Stop()
		for {
			select {
			case <-timer.C:
			case <-w.wake:
			case <-w.open.Done():
				return
			}
			timer.Reset(w.poll(endpoints))
		}
	})
}

// Close stops polling, and waits for the journal until ctx ends.
func (w *Watch) Close(ctx context.Context) {
	w.cancel()
	_ = monitor.Join(ctx, w.goroutine.Wait) // stop waiting for a journal that ignores its context
}

// Expect notes that this host has stored a message that is due at the given time.
func (w *Watch) Expect(due time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); now.After(w.expected) {
		w.expected = now
	}
	if time.Until(due) < pollInterval {
		monitor.Signal(w.wake)
	}
}

// Busy reports whether the journal may have messages for the endpoints.
func (w *Watch) Busy() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.waiting || !w.polled.After(w.expected)
}

// Due returns the endpoints with messages to claim, and the due time of the earliest.
func (w *Watch) Due() map[string]time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.due)
}

// Stuck returns the earliest due time of a message that a claim did not get, or zero.
func (w *Watch) Stuck() (due time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, at := range w.stuck {
		due = clock.Earliest(due, at)
	}
	return due
}

// Claim takes an endpoint's due messages. The endpoint is not in Due again before the next poll,
// which follows at once if there were any.
func (w *Watch) Claim(ctx context.Context, c journaltype.JournalClaim) (claimed []journaltype.JournalEntry, err error) {
	w.mu.Lock()
	due := w.due[c.Endpoint]
	delete(w.due, c.Endpoint)
	w.expected = time.Now().Add(batch.PollInterval) // by then, the journal's statistics count the claimed messages as copies
	w.mu.Unlock()
	if !w.o.CanPublish(c.Endpoint) {
		return nil, nil
	}
	claimed, err = w.o.Store.Claim(ctx, c)
	if len(claimed) > 0 {
		monitor.Signal(w.wake)
	} else {
		w.o.Wake() // let the caller compute its next due time without these messages
	}
	if err == nil && (len(claimed) == 0 || claimed[0].Due.After(due)) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.stuck[c.Endpoint] = due
	}
	return claimed, err
}

// poll looks for due messages, and returns the delay until the next poll. The store reports its own failures.
func (w *Watch) poll(endpoints []string) (wait time.Duration) {
	ctx, cancel := context.WithTimeout(w.open, batch.Timeout)
	defer cancel()
	began := time.Now()
	next, err := w.o.Store.NextDue(ctx, endpoints)
	if err != nil {
		return batch.PollInterval
	}
	wait = pollInterval
	due := make(map[string]time.Time)
	for endpoint, at := range next {
		if until := time.Until(at); until > 0 {
			wait = min(wait, until)
		} else if w.o.CanPublish(endpoint) {
			due[endpoint] = at
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting, w.polled, w.due = len(next) > 0, began, due
	maps.DeleteFunc(w.stuck, func(endpoint string, at time.Time) bool { return !due[endpoint].Equal(at) })
	if len(due) > 0 {
		w.o.Wake()
	}
	return wait
}
