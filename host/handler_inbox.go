// SPDX-License-Identifier: Apache-2.0

package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/internal/wire/frame"
)

const (
	// inboxTimeout limits the wait for an inbox transaction, which may be blocked by an
	// outage, a full pool or a duplicate that is being handled. After the timeout the
	// message is snoozed, which frees its worker.
	inboxTimeout = 30 * time.Second
	inboxPause   = 250 * time.Millisecond
)

// runInInbox calls the handler in a transaction, unless the message is a duplicate, and fills result.
func (om *outcomeMapper) runInInbox(ctx context.Context, e *envelope, result *settlement.HandlerResult, handler func(context.Context) error) {
	marks := om.inboxMarks(e)
	if len(marks) == 0 {
		*result = om.classify(ctx, e.delivery, errNoInboxID)
		return
	}
	gaveUp := om.gaveUpMark(e.delivery)
	tx, err := om.beginInbox(ctx, marks, gaveUp)
	if err == nil {
		defer tx.Rollback() // runs after a panic too
	}
	switch {
	case err != nil:
	case slices.ContainsFunc(marks, tx.Found):
		if err = om.commitDuplicates(ctx, tx); err == nil {
			*result = om.ackDuplicate()
		}
	case gaveUp != nil && tx.Found(gaveUp):
		*result = NeverRetry.handlerResult(core.CauseError, errGaveUpBefore)
	default:
		err = om.callAndCommit(ctx, tx, e, result, handler)
	}
	if err = om.blameDisconnects(ctx, e.delivery, marks[0], err); err != nil {
		*result = om.inboxFailure(ctx, e.delivery, err)
	}
}

// inboxFailure returns the outcome of an error from a handler or its transaction.
func (om *outcomeMapper) inboxFailure(ctx context.Context, d *settlement.Delivery, err error) settlement.HandlerResult {
	if errors.Is(err, shared.ErrUnavailable) {
		return om.outageResult(ctx, d, err)
	}
	return om.classify(ctx, d, err)
}

// commitDuplicates commits a transaction in which no handler has run, so any failure is an outage.
func (om *outcomeMapper) commitDuplicates(ctx context.Context, tx shared.InboxTx) error {
	err := om.commitInbox(ctx, tx, nil)
	if err == nil || isDatabaseOutage(err) {
		return err
	}
	return fmt.Errorf("%w: %s", shared.ErrUnavailable, err.Error()) // must not match shared.ErrDisconnected
}

// isDatabaseOutage reports whether err is a failure that no handler can have caused.
func isDatabaseOutage(err error) bool {
	return errors.Is(err, shared.ErrUnavailable) && !errors.Is(err, shared.ErrDisconnected)
}

func (om *outcomeMapper) ackDuplicate() settlement.HandlerResult {
	om.served.duplicates.Add(1)
	return settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}}
}

// beginInbox starts an inbox transaction. During an outage it keeps trying until inboxTimeout.
func (om *outcomeMapper) beginInbox(ctx context.Context, marks [][]byte, lookUp []byte) (shared.InboxTx, error) {
	r := om.served.endpoint.run
	ctx, cancel := context.WithTimeout(ctx, inboxTimeout)
	defer cancel()
	for {
		tx, err := r.opts.journal.BeginInbox(ctx, marks, lookUp, om.rules.inbox.retention)
		if !errors.Is(err, shared.ErrUnavailable) || ctx.Err() != nil || r.stopping() {
			return tx, err
		}
		time.Sleep(inboxPause)
	}
}

// callAndCommit calls the handler. If it succeeds, its database changes and its
// outgoing messages are committed together.
func (om *outcomeMapper) callAndCommit(ctx context.Context, tx shared.InboxTx, e *envelope, result *settlement.HandlerResult, handler func(context.Context) error) error {
	if e.guard != nil {
		e.guard.inbox = tx
	}
	if err := handler(tx.Context(ctx)); err != nil {
		return abortInbox(tx, err)
	}
	messages, err := om.ackToOutbox(e, result)
	if err != nil || result.Outcome.Kind != core.OutcomeAck {
		return err
	}
	return om.commitInbox(ctx, tx, messages)
}

// ackToOutbox is like fillAck, but returns the messages to publish instead of adding them to result.
func (om *outcomeMapper) ackToOutbox(e *envelope, result *settlement.HandlerResult) ([]shared.Outgoing, error) {
	om.fillAck(e, result)
	messages := make([]shared.Outgoing, len(result.Publishes))
	for i, p := range result.Publishes {
		m := &messages[i]
		m.Endpoint, m.Out = p.To.Endpoint, frame.Outgoing{Message: p.Message, Purpose: p.Purpose, DedupID: p.DedupID, Options: p.Options}
		m.Out.Message.Name = p.To.Name
		ensureID(&m.Out.Message, e.headers().Value(core.IDHeader))
		if p.WithCarry {
			m.Out.Carry = e.delivery.Carry
		}
		if p.DeliverAfter > 0 {
			m.Due = time.Now().Add(p.DeliverAfter)
		}
		if fault := m.Out.Check(); fault != nil {
			return nil, notSentError(p.To, fault)
		}
	}
	result.Publishes, result.Failed = nil, nil
	return messages, nil
}

func (om *outcomeMapper) commitInbox(ctx context.Context, tx shared.InboxTx, messages []shared.Outgoing) error {
	ctx, cancel := context.WithTimeout(ctx, inboxTimeout)
	defer cancel()
	if len(messages) > 0 {
		defer om.served.endpoint.run.durable.ExpectOutbox()
	}
	return tx.Commit(ctx, messages)
}

// abortInbox rolls back after the handler has returned err. If the transaction had already ended,
// it adds the reason, which is the likely cause of err.
func abortInbox(tx shared.InboxTx, err error) error {
	ended := tx.Abort()
	if explicit, _ := outcomeIn(err); ended == nil || explicit != nil {
		return err
	}
	// The driver closes the connection when the context of a query ends.
	if errors.Is(ended, shared.ErrDisconnected) && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)) {
		return err
	}
	return fmt.Errorf("%w; the handler returned: %w", ended, err)
}

// savepoint returns a function that undoes the database work of a failed handler call, because
// middleware may call the handler again or ignore its error.
func (e *envelope) savepoint(ctx context.Context) (undo func(), err error) {
	if e.guard == nil || e.guard.inbox == nil {
		return func() {}, nil
	}
	return e.guard.inbox.Savepoint(ctx)
}
