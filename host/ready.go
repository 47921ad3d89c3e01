// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// ErrStopped means the host failed to start or has begun to shut down.
var ErrStopped = errors.New("host stopped")

// journalRecheck is how often WaitReady polls a failing journal, which does not signal
// its recovery.
const journalRecheck = 100 * time.Millisecond

// Ready reports whether every endpoint is connected, every subscription is open,
// and shutdown has not begun.
func (h *Host) Ready() bool {
	h.mustExist("Ready")
	h.mu.Lock()
	state, r := h.state, h.builtRun
	h.mu.Unlock()
	return state == StateServing && r.ready()
}

// WaitReady blocks until [Host.Ready] is true. It may be called before [Host.Run], and
// again later to wait for a reconnect.
//
// If startup fails or shutdown has begun, the error wraps [ErrStopped] and the cause, such
// as a [*StartError]. If ctx is done first, WaitReady returns ctx.Err().
func (h *Host) WaitReady(ctx context.Context) error {
	h.mustExist("WaitReady")
	recheck := time.NewTicker(journalRecheck)
	defer recheck.Stop()
	for {
		changed := h.changed.next()
		h.mu.Lock()
		state, cause, r := h.state, h.cause, h.builtRun
		h.mu.Unlock()
		var tick <-chan time.Time
		switch state {
		case StateStopping, StateStopped:
			if cause == nil {
				return ErrStopped
			}
			return fmt.Errorf("%w: %w", ErrStopped, cause)
		case StateServing:
			if r.ready() {
				return nil
			}
			if r.opts.journal.Exists() {
				tick = recheck.C
			}
		}
		select {
		case <-changed:
		case <-tick:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// broadcast wakes any number of waiters. Without waiters, notify costs one atomic load.
type broadcast struct{ waiting atomic.Pointer[chan struct{}] }

// next returns a channel that is closed by the next call of b.notify.
func (b *broadcast) next() <-chan struct{} {
	for {
		if c := b.waiting.Load(); c != nil {
			return *c
		}
		b.waiting.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

func (b *broadcast) notify() {
	if c := b.waiting.Load(); c != nil && b.waiting.CompareAndSwap(c, nil) {
		close(*c)
	}
}
