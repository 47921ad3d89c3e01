// SPDX-License-Identifier: Apache-2.0

package local

import (
	"context"
	"time"

	"github.com/longshore-go/longshore/host/internal/base/clock"
	"github.com/longshore-go/longshore/host/internal/store/batch"
)

// OwnerCheck lets one write be committed only while this replica owns its message. Once the broker has
// given the key to another replica, a stored message would run after newer ones.
type OwnerCheck struct {
	queue *Queue

	// Guarded by the feeder's lock.
	withdrawn, lifted bool
	cancelCommit      context.CancelCauseFunc // cancels the latest commit that included the write
}

// NewOwnerCheck returns a check for Add or AddDeadLetter. It returns nil unless the journal is shared.
func (q *Queue) NewOwnerCheck() *OwnerCheck {
	if q.f.shared == nil {
		return nil
	}
	return &OwnerCheck{queue: q}
}

// Withdraw drops the write, unless it is already committed.
func (c *OwnerCheck) Withdraw() {
	f := c.queue.f
	f.mu.Lock()
	defer f.mu.Unlock()
	c.withdrawn = true
	if c.cancelCommit != nil {
		c.cancelCommit(batch.ErrWithdrawn)
	}
	f.writer.Wake()
}

// Lift allows the write regardless of ownership, because the broker no longer has its message.
func (c *OwnerCheck) Lift() {
	f := c.queue.f
	f.mu.Lock()
	defer f.mu.Unlock()
	c.lifted = true
	f.writer.Wake()
}

func (c *OwnerCheck) active() bool { return c != nil && !c.lifted }

// SetOwnedUntil sets the deadline for committing writes that have an OwnerCheck. q may be nil.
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

// skip implements batch.Options.Skip. Shutdown drops a write instead of waiting for ownership to be
// confirmed. It then drops the queue's later checked writes too, so that no key's entries have a gap.
func (f *Feeder) skip(w write) bool {
	if !w.check.active() {
		return false
	}
	q := w.queue
	q.disowned = q.disowned || f.writer.Stopped() && !q.owned()
	if !w.check.withdrawn && !q.disowned {
		return false
	}
	if w.joins != nil {
		w.joins.writing--
	}
	done := w.done
	f.mu.After(func() { done(batch.ErrWithdrawn) })
	return true
}

// postpone implements batch.Options.Postpone.
func (f *Feeder) postpone(w write) bool {
	if !w.check.active() || w.queue.owned() {
		return false
	}
	w.queue.lookups.noteAdd(w.blocks) // the lookups cannot see the uncommitted entry, so mark its key as blocked
	return true
}

// commitContext returns the context for a commit of writes. It ends when one of their messages is
// no longer owned.
func (f *Feeder) commitContext(ctx context.Context, writes []write) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	var deadline time.Time
	f.mu.Lock()
	for i := range writes {
		if c := writes[i].check; c.active() {
			c.cancelCommit = cancel
			deadline = clock.Earliest(deadline, c.queue.ownedUntil)
			if c.withdrawn || !c.queue.owned() { // the write was withdrawn, or ownership lost, after the writer took it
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
