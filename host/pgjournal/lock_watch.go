// SPDX-License-Identifier: Apache-2.0

package pgjournal

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/longshore-go/longshore/host/internal/store/shared"
)

const (
	// slowTransaction is the age at which a transaction is suspected of waiting for a lock. It is below
	// lockTimeout, so that waits for inbox marks are detected too.
	slowTransaction = time.Second
	// reportLockAfter is how long a lock may hold up work before it is reported.
	reportLockAfter = 10 * time.Second
	// forgetLockAfter is how long a lock that is still held is remembered while nothing waits for it.
	// A wait can end with a timeout, and begin again after a retry delay.
	forgetLockAfter = 30 * time.Second
)

// lockWatch finds out who holds a lock that blocks this replica. It queries the server only while a
// transaction is slow, or while a lock that it found earlier may still be held.
type lockWatch struct {
	reportAfter time.Duration
	reported    atomic.Pointer[shared.LockWait]

	mu    sync.Mutex
	began map[txTag]time.Time // when each open transaction began

	// The blocking lock that was last found, and when. Only the maintenance loop uses these, so they need no mutex.
	found   *blocker
	foundAt time.Time
}

// begin records that a transaction is open, until end is called.
func (w *lockWatch) begin(tag txTag) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.began[tag] = time.Now()
}

func (w *lockWatch) end(tag txTag) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.began, tag)
}

func (w *lockWatch) hasSlowTransaction() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, began := range w.began {
		if time.Since(began) >= slowTransaction {
			return true
		}
	}
	return false
}

// update looks for a lock that holds up the replica with the given view, and sets w.reported.
func (w *lockWatch) update(ctx context.Context, d *database, view *shared.View) {
	if w.found == nil && !w.hasSlowTransaction() {
		return
	}
	found, released, err := d.findBlocker(ctx, view, w.found)
	switch {
	case err == nil && found != nil:
		if w.found != nil && w.found.transaction == found.transaction && w.found.Since.Before(found.Since) {
			found.Since = w.found.Since
		}
		w.found, w.foundAt = found, time.Now()
	case err == nil && released, time.Since(w.foundAt) > forgetLockAfter:
		w.found = nil
	}
	if w.found != nil && w.foundAt.Sub(w.found.Since) >= w.reportAfter {
		w.reported.Store(&w.found.LockWait)
	} else {
		w.reported.Store(nil)
	}
}
