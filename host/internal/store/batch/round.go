// SPDX-License-Identifier: Apache-2.0

package batch

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/internal/base/monitor"
)

const (
	// PollInterval is the longest time between rounds, so it bounds how long changes by other
	// processes go unnoticed. It is also the delay after a failed round.
	PollInterval = time.Second
	// Linger is how long WakeSoon waits for more writes to share a transaction.
	Linger = 10 * time.Millisecond
	// Timeout bounds the journal calls of one round.
	Timeout = 30 * time.Second
)

// Round calls Writer.Commit, and then reads what its owner needs from the journal, such as due
// retries. It returns the longest wait before the next round. Rounds never overlap.
type Round func(ctx context.Context) (wait time.Duration, err error)

// Start runs round repeatedly on a new goroutine, until Close.
func (w *Writer[W]) Start(round Round) { w.goroutine.Go(func() { w.run(round) }) }

// Wake starts the next round now, unless the last one failed for a reason other than a full disk.
func (w *Writer[W]) Wake() { monitor.Signal(w.now) }

// WakeSoon is like Wake, but waits for Linger first.
func (w *Writer[W]) WakeSoon() { monitor.Signal(w.soon) }

// WakeToRead is like Wake, but calls Options.Read, which may make the round unnecessary.
func (w *Writer[W]) WakeToRead() { monitor.Signal(w.read) }

func (w *Writer[W]) run(round Round) {
	timer := time.NewTimer(PollInterval)
	defer timer.Stop()
	for w.open.Err() == nil {
		ctx, cancel := context.WithTimeout(w.open, Timeout)
		wait, err := round(ctx)
		cancel()
		if w.open.Err() != nil {
			return // Close cancelled the round, so err is not a journal failure
		}
		w.o.Health.Set(err)
		switch {
		case w.fullErr != nil && time.Now().Before(w.fullUntil):
			w.sleep(timer, time.Until(w.fullUntil), w.now, w.soon, nil)
		case err != nil:
			w.sleep(timer, PollInterval, nil, nil, nil)
		default:
			w.sleep(timer, min(wait, PollInterval), w.now, w.soon, w.read)
		}
	}
}

// sleep waits for the next round. A nil channel cannot end the wait.
func (w *Writer[W]) sleep(timer *time.Timer, wait time.Duration, now, soon, read <-chan struct{}) {
	deadline := time.Now().Add(wait)
	timer.Reset(wait)
	for {
		select {
		case <-soon:
			timer.Reset(min(time.Until(deadline), Linger))
			soon = nil
			continue
		case <-read:
			if w.readAlone() {
				continue
			}
		case <-now:
		case <-timer.C:
		case <-w.open.Done():
		}
		return
	}
}

func (w *Writer[W]) readAlone() bool {
	ctx, cancel := context.WithTimeout(w.open, Timeout)
	defer cancel()
	return w.o.Read(ctx)
}
