// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"

	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/base/guard"
)

// inboxBatcher runs a batch handler in inbox transactions. It implements inboxHandler.
//
// A failed batch is rolled back and run again in halves. Savepoints would not help, because the host cannot tell
// which statements belong to which message. Inbox rows are locked in sorted order, so overlapping batches do not deadlock.
type inboxBatcher[T any] struct{ *batcher[T] }

func newInboxBatch[T any](plain *batcher[T]) *dispatch.Batch {
	b := inboxBatcher[T]{plain}
	return &dispatch.Batch{Max: b.max, Wait: b.wait, Open: b.openMember, Handle: b.handleMembers, Exited: b.exitedAll}
}

func (b inboxBatcher[T]) inbox() inboxRunner { return inboxRunner{&b.outcomeMapper, b} }

// openMember implements dispatch.Batch.Open.
func (b inboxBatcher[T]) openMember(ctx context.Context, d *settlement.Delivery) (settlement.HandlerResult, bool) {
	if failedEarly(d) {
		return b.earlyFailure(ctx, d), false
	}
	c, err := b.readEvent(d)
	if err != nil {
		return b.undecodable(d, err), false
	}
	m := b.inbox().newMember(ctx, d, c)
	if m.finished {
		return m.result, false
	}
	d.Value = m
	return settlement.HandlerResult{}, true
}

// handleMembers implements dispatch.Batch.Handle.
func (b inboxBatcher[T]) handleMembers(ctx context.Context, ds []*settlement.Delivery, results []settlement.HandlerResult) int {
	members := make([]*inboxMember, len(ds))
	for i, d := range ds {
		members[i] = d.Value.(*inboxMember)
	}
	b.inbox().finishAll(ctx, members)
	for i, m := range members {
		results[i] = m.result
	}
	return len(ds) // callMembers has already checked the number of results
}

func (b inboxBatcher[T]) callMembers(ctx context.Context, members []*inboxMember) (errs []error) {
	n := len(members)
	ds, ms := make([]*settlement.Delivery, n), make([]*Message[T], n)
	for i, m := range members {
		ds[i], ms[i] = m.delivery, m.e.self.(*Message[T])
		m.delivery.Value, m.e.index = ms[i], i
	}
	// Use a separate goroutine, so that runtime.Goexit in the handler cannot abandon the rest of the batch.
	panicked, exited := guard.Isolate(func() { errs = b.run(ctx, ds, ms) })
	switch {
	case panicked != nil:
		return slices.Repeat([]error{(*PanicError)(panicked)}, n)
	case exited:
		return slices.Repeat([]error{&PanicError{Value: dispatch.ErrExited}}, n)
	case errs == nil:
		return nil
	}
	if given := countResults(errs); given != n {
		dispatch.LogWrongLength(b.served.endpoint.log.With("subscription", b.subscription.name), n, given)
	}
	all := slices.Repeat([]error{errNoResult}, n)
	copy(all, errs)
	return all
}
