// SPDX-License-Identifier: Apache-2.0

package host

import (
	"bytes"
	"context"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/dispatch"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/internal/guard"
)

// inboxBatcher runs a batch in one inbox transaction. After a rollback, it runs the messages that
// have no outcome yet in two halves. That finds a message that breaks its whole batch, and no
// message runs more than 1 + log2(n) times, rounded up.
type inboxBatcher[T any] struct {
	*batcher[T]
	splitLog *rate.Sometimes
}

func newInboxBatch[T any](plain *batcher[T]) *dispatch.Batch {
	b := inboxBatcher[T]{plain, &rate.Sometimes{Interval: time.Second}}
	return &dispatch.Batch{Max: b.max, Wait: b.wait, Open: b.openMember, Handle: b.handleMembers, Exited: b.exitedAll}
}

// inboxMember is a message in the batch of an inboxBatcher.
type inboxMember struct {
	delivery *settlement.Delivery
	received core.Message // before a handler could change it
	marks    [][]byte
	e        *envelope // nil once a handler call has used it
	result   settlement.HandlerResult
	finished bool // result is set
}

func (m *inboxMember) finish(result settlement.HandlerResult) { m.result, m.finished = result, true }

func unfinishedMembers(group []*inboxMember) []*inboxMember {
	return slices.DeleteFunc(slices.Clone(group), func(m *inboxMember) bool { return m.finished })
}

// openMember decodes and identifies a delivery. It implements dispatch.Batch.Open.
func (b inboxBatcher[T]) openMember(ctx context.Context, d *settlement.Delivery) (settlement.HandlerResult, bool) {
	m := &inboxMember{delivery: d, received: d.Message}
	b.decodeMember(ctx, m)
	if m.finished {
		return m.result, false
	}
	if p := guard.Call(func() { m.marks = b.inboxMarks(m.e) }); p != nil { // from InboxID
		return b.panicked(ctx, d, (*PanicError)(p)), false
	}
	if len(m.marks) == 0 {
		return b.classify(ctx, d, errNoInboxID), false
	}
	d.Value = m
	return settlement.HandlerResult{}, true
}

// decodeMember gives m a new Message, so that nothing carries over from a call that was rolled back.
func (b inboxBatcher[T]) decodeMember(ctx context.Context, m *inboxMember) {
	m.delivery.Message = m.received
	if result, ok := b.decodeOne(ctx, m.delivery); !ok {
		m.finish(result)
		return
	}
	m.e = &m.delivery.Value.(*Message[T]).e
}

// handleMembers implements dispatch.Batch.Handle.
func (b inboxBatcher[T]) handleMembers(ctx context.Context, ds []*settlement.Delivery, results []settlement.HandlerResult) int {
	members := make([]*inboxMember, len(ds))
	for i, d := range ds {
		members[i] = d.Value.(*inboxMember)
	}
	outage := b.finishGroup(ctx, members)
	for i, m := range members {
		if !m.finished {
			m.finish(b.outageResult(ctx, m.delivery, outage))
		}
		results[i] = m.result
	}
	return len(ds) // each call has checked its own number of results
}

// finishGroup gives each member an outcome, unless the database fails or ctx ends.
func (b inboxBatcher[T]) finishGroup(ctx context.Context, group []*inboxMember) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, m := range group {
		if m.e == nil {
			b.decodeMember(ctx, m)
		}
	}
	group = unfinishedMembers(group)
	if len(group) == 0 {
		return nil
	}
	if err := b.transact(ctx, group); err != nil {
		return err
	}
	rest := unfinishedMembers(group)
	if err := b.finishGroup(ctx, rest[:len(rest)/2]); err != nil {
		return err
	}
	return b.finishGroup(ctx, rest[len(rest)/2:])
}

// transact runs a group in one transaction. It returns an error only for an outage. Otherwise a
// group of one always finishes.
func (b inboxBatcher[T]) transact(ctx context.Context, group []*inboxMember) error {
	tx, err := b.beginInbox(ctx, sortedMarks(group), nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if fresh := withoutDuplicates(group, tx); len(fresh) > 0 {
		err = inboxCall[T]{b, tx, fresh}.execute(ctx)
	} else {
		err = b.commitDuplicates(ctx, tx)
	}
	if isDatabaseOutage(err) {
		return err
	}
	if err == nil {
		for _, duplicate := range unfinishedMembers(group) {
			duplicate.finish(b.ackDuplicate())
		}
	}
	return nil
}

// sortedMarks returns a group's distinct marks in the order in which all replicas lock them.
func sortedMarks(group []*inboxMember) (marks [][]byte) {
	for _, m := range group {
		marks = append(marks, m.marks...)
	}
	slices.SortFunc(marks, bytes.Compare)
	return slices.CompactFunc(marks, bytes.Equal)
}

// withoutDuplicates returns the members that share no mark with the inbox or an earlier member.
func withoutDuplicates(group []*inboxMember, tx shared.InboxTx) (fresh []*inboxMember) {
	seen := make(map[string]bool, len(group))
	for _, m := range group {
		duplicate := false
		for _, mark := range m.marks {
			duplicate = duplicate || seen[string(mark)] || tx.Found(mark)
			seen[string(mark)] = true
		}
		if !duplicate {
			fresh = append(fresh, m)
		}
	}
	return fresh
}
