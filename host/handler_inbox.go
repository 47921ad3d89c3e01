// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"slices"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/internal/base/guard"
)

// inboxMember is a message in a group that shares an inbox transaction. The group is a batch, a
// part of one, or a single message.
type inboxMember struct {
	delivery  *settlement.Delivery
	received  core.Message // the message as received, before any handler call
	content   *content
	marks     [][]byte
	e         *envelope // the decoded message; nil after a handler call, until it is decoded again
	conflicts int       // how often a transaction with only this message failed with a conflict
	result    settlement.HandlerResult
	finished  bool // the member has its final result
}

func (m *inboxMember) finish(result settlement.HandlerResult) { m.result, m.finished = result, true }

func unfinishedMembers(group []*inboxMember) []*inboxMember {
	return slices.DeleteFunc(slices.Clone(group), func(m *inboxMember) bool { return m.finished })
}

// inboxHandler is the part of the inbox that depends on the handler's type.
type inboxHandler interface {
	// decodeMember gives m a new Message, so that nothing carries over from a call that was rolled
	// back. If decoding fails, it sets m's result.
	decodeMember(ctx context.Context, m *inboxMember)
	// callMembers calls the handler. It returns nil, or one error for each member.
	callMembers(ctx context.Context, members []*inboxMember) []error
}

// inboxRunner runs groups of messages in inbox transactions.
type inboxRunner struct {
	*outcomeMapper
	handler inboxHandler
}

// handleInInbox handles a single message as a group of one.
func (r *runner[T]) handleInInbox(ctx context.Context, d *settlement.Delivery, c *content) settlement.HandlerResult {
	inbox := inboxRunner{&r.outcomeMapper, r}
	m := inbox.newMember(ctx, d, c)
	if !m.finished {
		inbox.finishAll(ctx, []*inboxMember{m})
	}
	return m.result
}

func (r *runner[T]) decodeMember(ctx context.Context, m *inboxMember) {
	d := m.delivery
	d.Message = m.received
	message := r.newMessage(d, m.content)
	var err error
	switch p := guard.Call(func() { err = r.decodeValue(ctx, message) }); {
	case p != nil:
		m.finish(r.panicked(ctx, d, (*PanicError)(p)))
	case err != nil:
		m.finish(r.decodeFailed(ctx, d, err))
	default:
		m.e = &message.e
	}
}

func (r *runner[T]) callMembers(ctx context.Context, members []*inboxMember) []error {
	if err := r.run(ctx, members[0].e.self.(*Message[T])); err != nil {
		return []error{err}
	}
	return nil
}

// newMember decodes a delivery and computes its inbox marks. If either step fails, the member
// already has its result.
func (r inboxRunner) newMember(ctx context.Context, d *settlement.Delivery, c *content) *inboxMember {
	m := &inboxMember{delivery: d, received: d.Message, content: c}
	r.handler.decodeMember(ctx, m)
	if m.finished {
		return m
	}
	switch p := guard.Call(func() { m.marks = r.inboxMarks(m.e) }); {
	case p != nil: // the InboxID function panicked
		m.finish(r.panicked(ctx, d, (*PanicError)(p)))
	case len(m.marks) == 0:
		m.finish(r.classify(ctx, d, errNoInboxID))
	}
	return m
}

// finishAll gives each member an outcome.
func (r inboxRunner) finishAll(ctx context.Context, group []*inboxMember) {
	outage := r.finishGroup(ctx, group)
	for _, m := range group {
		if !m.finished {
			r.served.inbox.disconnects.reset(m.marks[0])
			m.finish(r.outageResult(ctx, m.delivery, outage))
		}
	}
}

// finishGroup gives each member an outcome, unless the database fails or ctx ends. After a
// rollback, it splits the unfinished members into two halves and runs each separately. This isolates
// a message that fails its whole batch. Apart from conflicts, no message runs more than
// 1 + ceil(log2(n)) times.
func (r inboxRunner) finishGroup(ctx context.Context, group []*inboxMember) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	for _, m := range group {
		if m.e == nil {
			r.handler.decodeMember(ctx, m)
		}
	}
	group = unfinishedMembers(group)
	if len(group) == 0 {
		return nil
	}
	if err := r.transact(ctx, group); err != nil {
		return err
	}
	rest := unfinishedMembers(group)
	if len(rest) == 0 {
		return nil
	}
	if err := r.finishGroup(ctx, rest[:len(rest)/2]); err != nil {
		return err
	}
	return r.finishGroup(ctx, rest[len(rest)/2:])
}
