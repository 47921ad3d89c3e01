// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/internal/batch"
	"github.com/longshore-go/longshore/host/internal/clock"
)

// Fence lets one write be committed only while this replica owns its message. Once the broker has
// given the key to another replica, a stored message would run after newer ones.
type Fence struct {
	queue *Queue

	// Guarded by the feeder's lock.
	withdrawn, lifted bool
	cancelCommit      context.CancelCauseFunc // of the latest commit that included the write
}

// NewFence returns a fence for Add or AddDeadLetter. It returns nil unless the journal is shared.
func (q *Queue) NewFence() *Fence {
	if q.f.shared == nil {
		return nil
	}
	return &Fence{queue: q}
}

// Withdraw drops the write, unless it is already committed.
func (n *Fence) Withdraw() {
	f := n.queue.f
	f.mu.Lock()
	defer f.mu.Unlock()
	n.withdrawn = true
	if n.cancelCommit != nil {
		n.cancelCommit(batch.ErrWithdrawn)
	}
	f.writer.Wake()
}

// Lift lets the write through, because the broker no longer has its message.
func (n *Fence) Lift() {
	f := n.queue.f
	f.mu.Lock()
	defer f.mu.Unlock()
	n.lifted = true
	f.writer.Wake()
}

func (n *Fence) active() bool { return n != nil && !n.lifted }

// SetOwnedUntil sets until when the queue's fenced writes may be committed. It does nothing if q
// is nil.
func (q *Queue) SetOwnedUntil(until time.Time) {
	if q == nil {
		return
	}
	q.f.mu.Lock()
	defer q.f.mu.Unlock()
	q.ownedUntil = until
	if len(q.f.writer.Queued()) > 0 {
		q.f.writer.Wake()
	}
}

func (q *Queue) owned() bool { return time.Now().Before(q.ownedUntil) }

// skip implements batch.Options.Skip. Shutdown does not wait for ownership to be confirmed. Once
// it has dropped a write for that reason it drops the later ones too, to leave no gap in a line.
func (f *Feeder) skip(w write) bool {
	if !w.fence.active() {
		return false
	}
	q := w.queue
	q.disowned = q.disowned || f.writer.Stopped() && !q.owned()
	if !w.fence.withdrawn && !q.disowned {
		return false
	}
	done := w.done
	f.mu.After(func() { done(batch.ErrWithdrawn) })
	return true
}

// postpone implements batch.Options.Postpone.
func (f *Feeder) postpone(w write) bool {
	if !w.fence.active() || w.queue.owned() {
		return false
	}
	w.queue.lookups.noteAdd(w.blocks) // this round's lookups will not find the entry
	return true
}

// fenceCommit returns the context for a commit of writes. It ends when one of their messages is
// no longer owned.
func (f *Feeder) fenceCommit(ctx context.Context, writes []write) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	var deadline time.Time
	f.mu.Lock()
	for i := range writes {
		if n := writes[i].fence; n.active() {
			n.cancelCommit = cancel
			deadline = clock.Earliest(deadline, n.queue.ownedUntil)
			if n.withdrawn || !n.queue.owned() { // since the writer took it
				cancel(batch.ErrWithdrawn)
			}
		}
	}
	f.mu.Unlock()
	if deadline.IsZero() {
		return ctx, func() { cancel(nil) }
	}
	ctx, stop := context.WithDeadline(ctx, deadline)
	return ctx, func() {
		stop()
		cancel(nil)
	}
}
