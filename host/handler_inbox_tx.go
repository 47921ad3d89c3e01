// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/codec/cloudevent"
	"github.com/longshore-go/longshore/host/internal/consume/dispatch"
	"github.com/longshore-go/longshore/host/internal/consume/settlement"
	"github.com/longshore-go/longshore/host/internal/store/shared"
	"github.com/longshore-go/longshore/internal/base/guard"
	"github.com/longshore-go/longshore/internal/journal/stored"
)

const (
	// inboxTimeout limits the wait for an inbox transaction, which may be blocked by an
	// outage or a full pool. After the timeout the message is snoozed, which frees its worker.
	inboxTimeout = 30 * time.Second
	inboxPause   = 250 * time.Millisecond
)

var errOtherFailed = errors.New("the inbox transaction was rolled back, because another message of the batch failed")

// transact runs a group in one transaction. It returns an error only for an outage. Otherwise the
// caller must run again any members that still have no result.
func (r inboxRunner) transact(ctx context.Context, group []*inboxMember) error {
	gaveUp := r.gaveUpMark(group[0].delivery) // nil for a batch, because batches cannot use KeepOrder
	tx, err := r.beginInbox(ctx, sortedMarks(group), gaveUp)
	if err != nil {
		return r.failGroup(ctx, group, blameInbox(err, beforeHandler), err)
	}
	defer tx.Rollback()

	fresh := withoutDuplicates(group, tx)
	switch {
	case len(fresh) == 0:
		if err := r.commitInbox(ctx, tx, nil); err != nil {
			return r.failGroup(ctx, group, blameInbox(err, beforeHandler), err)
		}
	case gaveUp != nil && tx.Found(gaveUp):
		fresh[0].finish(NeverRetry.handlerResult(core.CauseError, errGaveUpBefore))
	default:
		if committed, outage := r.execute(ctx, tx, fresh); !committed {
			return outage
		}
	}
	for _, m := range group {
		r.served.inbox.disconnects.reset(m.marks[0])
		if !m.finished {
			r.served.inbox.duplicates.Add(1)
			m.finish(settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}})
		}
	}
	return nil
}

// beginInbox starts an inbox transaction. During an outage it keeps trying until inboxTimeout.
func (om *outcomeMapper) beginInbox(ctx context.Context, marks [][]byte, lookUp []byte) (shared.InboxTx, error) {
	r := om.served.endpoint.run
	ctx, cancel := context.WithTimeout(ctx, inboxTimeout)
	defer cancel()
	for {
		tx, err := r.opts.journal.BeginInbox(ctx, marks, lookUp, om.rules.inbox.InboxOptions)
		if err == nil || blameInbox(err, beforeHandler) != blameDatabase || ctx.Err() != nil || r.stopping() {
			return tx, err
		}
		time.Sleep(inboxPause)
	}
}

// commitMark stores an inbox mark in a separate transaction. No handler runs in it, so an error is
// not the message's fault, and must not use an attempt.
func (om *outcomeMapper) commitMark(ctx context.Context, mark []byte) error {
	tx, err := om.beginInbox(ctx, [][]byte{mark}, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	return om.commitInbox(ctx, tx, nil)
}

// execute calls the handler, commits and acks the members. If it cannot commit, it sets results
// only for the members that are known to be at fault.
func (r inboxRunner) execute(ctx context.Context, tx shared.InboxTx, members []*inboxMember) (committed bool, outage error) {
	err, blame := dispatch.ErrExited, blameMessage // these values remain if the handler calls runtime.Goexit
	defer func() { retireMessages(members, err) }()
	if p := guard.Call(func() {
		defer tx.Rollback()
		err = r.callAndCommit(ctx, tx, members)
		blame = blameInbox(err, afterHandler)
	}); p != nil {
		err = (*PanicError)(p)
	}
	if err == nil || err == errOtherFailed { //nolint:errorlint // the sentinel is never wrapped
		return err == nil, nil
	}
	return false, r.failGroup(ctx, members, blame, err)
}

// callAndCommit calls the handler, and commits if it succeeds. If it knows which members failed, it
// sets their results and returns errOtherFailed. Any other error may come from any member.
func (r inboxRunner) callAndCommit(ctx context.Context, tx shared.InboxTx, members []*inboxMember) error {
	for _, m := range members {
		m.e.inbox = tx
	}
	began := time.Now()
	errs := r.handler.callMembers(tx.Context(ctx), members)
	first := cmp.Or(errs...)
	if first == nil {
		return r.commitMembers(ctx, tx, members)
	}
	// A timeout or a failed statement also fails the messages after the one that caused it.
	timedOut := r.rules.timeout > 0 && time.Since(began) >= r.rules.timeout
	if len(members) == 1 || timedOut || tx.Failed() || !slices.ContainsFunc(errs, isDeliberate) {
		return abortInbox(tx, first)
	}
	for i, m := range members {
		if errs[i] != nil {
			r.failMember(ctx, m, errs[i])
		}
	}
	return errOtherFailed
}

// isDeliberate reports whether err is nil or an explicit outcome, such as Drop. If a batch has no such
// result, one bad message may have made all the others fail.
func isDeliberate(err error) bool {
	explicit, _ := outcomeIn(err)
	return err == nil || explicit != nil
}

// commitMembers commits the handler's database changes together with its outgoing messages.
func (r inboxRunner) commitMembers(ctx context.Context, tx shared.InboxTx, members []*inboxMember) error {
	var outbox []stored.Outgoing
	for _, m := range members {
		var result settlement.HandlerResult
		messages, err := r.ackToOutbox(m.e, &result)
		if err != nil {
			r.failMember(ctx, m, err)
			return errOtherFailed
		}
		if result.Outcome.Kind != core.OutcomeAck {
			m.finish(result)
			return errOtherFailed
		}
		outbox = append(outbox, messages...)
	}
	if err := r.commitInbox(ctx, tx, outbox); err != nil {
		return err
	}
	for _, m := range members {
		m.finish(settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}})
	}
	return nil
}

// ackToOutbox is like fillAck, but returns the messages to publish instead of adding them to result.
func (om *outcomeMapper) ackToOutbox(e *envelope, result *settlement.HandlerResult) ([]stored.Outgoing, error) {
	om.fillAck(e, result)
	messages := make([]stored.Outgoing, len(result.Publishes))
	for i := range result.Publishes {
		p := &result.Publishes[i]
		messages[i] = e.storedPublish(p)
		if fault := new(stored.FrameOf(&messages[i].Copy)).Check(); fault != nil {
			return nil, notSentError(p.To, fault)
		}
	}
	result.Publishes, result.Failed = nil, nil
	return messages, nil
}

// storedPublish returns one of the handler's publishes in the form that the journal keeps.
func (e *envelope) storedPublish(p *settlement.Publish) stored.Outgoing {
	out := p.Frame(e.delivery.Carry)
	ensureID(&out.Message, e.headers().Value(core.IDHeader))
	cloudevent.Fit(&out.Message, p.Caps)
	return stored.NewOutgoing(p.To.Endpoint, &out)
}

func (om *outcomeMapper) commitInbox(ctx context.Context, tx shared.InboxTx, messages []stored.Outgoing) error {
	ctx, cancel := context.WithTimeout(ctx, inboxTimeout)
	defer cancel()
	err := tx.Commit(ctx, messages)
	for i := range messages {
		om.served.endpoint.run.durable.Expect(&messages[i])
	}
	return err
}

// abortInbox rolls back after the handler has returned err. If the transaction had already ended,
// it adds the reason, which is the likely cause of err.
func abortInbox(tx shared.InboxTx, err error) error {
	ended := tx.Abort()
	if ended == nil {
		return err
	}
	// Keep the handler's explicit outcome, unless it is a retry after a conflict, which should use no attempt.
	if explicit, _ := outcomeIn(err); explicit != nil {
		costsAttempt := (explicit.kind == core.OutcomeRetry || explicit.kind == core.OutcomeRetryAfter) && !explicit.snooze
		if !costsAttempt || blameInbox(ended, afterHandler) != blameConflict {
			return err
		}
	}
	// Do not count this as a lost connection: the driver closes the connection when a query's context ends.
	if errors.Is(ended, shared.ErrDisconnected) && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)) {
		return err
	}
	return fmt.Errorf("%w; the handler returned: %w", ended, err)
}

// savepoint returns a function that undoes the database work of a failed handler call, because
// middleware may call the handler again or ignore its error.
func (e *envelope) savepoint(ctx context.Context) (undo func(), err error) {
	if e.inbox == nil {
		return func() {}, nil
	}
	return e.inbox.Savepoint(ctx)
}

// retireMessages releases the members' messages after a handler call. It does not pool them, because
// user code may still refer to them after a panic.
func retireMessages(members []*inboxMember, rollback error) {
	for _, m := range members {
		if m.finished {
			m.e.undoUnlessAcked(&m.result)
		} else {
			m.e.runUndo(rollback)
		}
		m.e.closeBuffer()
		m.e.delivery = nil
		m.e = nil
	}
}
