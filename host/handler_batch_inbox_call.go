// SPDX-License-Identifier: Apache-2.0

package host

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/longshore-go/longshore/core"
	"github.com/longshore-go/longshore/host/internal/dispatch"
	"github.com/longshore-go/longshore/host/internal/lograte"
	"github.com/longshore-go/longshore/host/internal/settlement"
	"github.com/longshore-go/longshore/host/internal/shared"
	"github.com/longshore-go/longshore/internal/guard"
)

var errOtherFailed = errors.New("the inbox transaction was rolled back, because another message of the batch failed")

// inboxCall is one call of a batch handler in an inbox transaction.
type inboxCall[T any] struct {
	inboxBatcher[T]
	tx      shared.InboxTx
	members []*inboxMember // without duplicates
}

// execute calls the handler, commits and acks the members. If it cannot commit, it returns the
// reason, and finishes only the members that are known to be at fault.
func (c inboxCall[T]) execute(ctx context.Context) (err error) {
	defer func() { c.retireMessages(err) }()
	began := time.Now()
	errs := c.handlerErrors(ctx)
	first := cmp.Or(errs...)
	if first == nil {
		return c.commit(ctx)
	}
	// A timeout or a failed statement also fails the messages after the one that caused it.
	timedOut := c.rules.timeout > 0 && time.Since(began) >= c.rules.timeout
	if timedOut || c.tx.Failed() || !slices.ContainsFunc(errs, isDeliberate) {
		return c.failWhole(ctx, abortInbox(c.tx, first))
	}
	for i, m := range c.members {
		if errs[i] != nil {
			c.fail(ctx, m, errs[i])
		}
	}
	return errOtherFailed
}

// isDeliberate reports whether a result is a success or an explicit outcome. A batch without any
// such result may have failed because of a single message.
func isDeliberate(err error) bool {
	explicit, _ := outcomeIn(err)
	return err == nil || explicit != nil
}

// handlerErrors calls the handler. It returns nil, or one error for each member.
func (c inboxCall[T]) handlerErrors(ctx context.Context) (errs []error) {
	n := len(c.members)
	ds, ms := make([]*settlement.Delivery, n), make([]*Message[T], n)
	for i, m := range c.members {
		ds[i], ms[i] = m.delivery, m.e.self.(*Message[T])
		m.delivery.Value, m.e.index = ms[i], i
	}
	// The rest of the batch must survive runtime.Goexit.
	panicked, exited := guard.Isolate(func() { errs = c.run(c.tx.Context(ctx), ds, ms) })
	switch {
	case panicked != nil:
		return slices.Repeat([]error{(*PanicError)(panicked)}, n)
	case exited:
		return slices.Repeat([]error{&PanicError{Value: dispatch.ErrExited}}, n)
	case errs == nil:
		return nil
	}
	if given := countResults(errs); given != n {
		dispatch.LogWrongLength(c.served.endpoint.log.With("subscription", c.subscription.name), n, given)
	}
	all := slices.Repeat([]error{errNoResult}, n)
	copy(all, errs)
	return all
}

func (c inboxCall[T]) commit(ctx context.Context) error {
	var outbox []shared.Outgoing
	for _, m := range c.members {
		var result settlement.HandlerResult
		messages, err := c.ackToOutbox(m.e, &result)
		if err != nil {
			c.fail(ctx, m, err)
			return errOtherFailed
		}
		if result.Outcome.Kind != core.OutcomeAck {
			m.finish(result)
			return errOtherFailed
		}
		outbox = append(outbox, messages...)
	}
	if err := c.commitInbox(ctx, c.tx, outbox); err != nil {
		return c.failWhole(ctx, err)
	}
	for _, m := range c.members {
		c.served.disconnects.reset(m.marks[0])
		m.finish(settlement.HandlerResult{Outcome: core.Outcome{Kind: core.OutcomeAck}})
	}
	return nil
}

// failWhole handles a failure that any member may have caused, and returns it. It counts only
// against a message that ran alone.
func (c inboxCall[T]) failWhole(ctx context.Context, err error) error {
	if len(c.members) == 1 {
		c.fail(ctx, c.members[0], err)
	} else if !isDatabaseOutage(err) && ctx.Err() == nil {
		c.splitLog.Do(func() {
			lograte.Log(c.served.endpoint.log, slog.LevelWarn, core.LogJournal,
				"inbox batch failed as a whole; its messages run again in smaller batches without using an attempt",
				"subscription", c.subscription.name, "messages", len(c.members), "error", guard.Printable(err))
		})
	}
	return err
}

func (c inboxCall[T]) fail(ctx context.Context, m *inboxMember, err error) {
	if errors.Is(err, errNoResult) { // the OnError rules must not ack or drop it
		m.finish(c.missingResult(ctx, m.delivery))
		return
	}
	m.finish(c.inboxFailure(ctx, m.delivery, c.blameDisconnects(ctx, m.delivery, m.marks[0], err)))
}

// retireMessages ends the handling of the call's messages. They are not pooled, because user code
// may still refer to them after a panic.
func (c inboxCall[T]) retireMessages(rollback error) {
	for _, m := range c.members {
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
